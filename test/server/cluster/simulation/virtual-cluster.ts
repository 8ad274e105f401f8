import { between, pick, seededRandom, VirtualNetwork, VirtualTime } from '../../../../sim/simulator/index.ts'
import type { Member, Members, NodeId } from '../../../../src/protocols/consensus/index.ts'
import type { ConsensusName } from '../../../../src/server/index.ts'
import {
  type addressOf,
  clientAddressOf,
  memberOf,
  type NodePlan,
  type Routes,
  type VirtualNode,
} from './virtual-node.ts'

const settle = (): Promise<void> => new Promise((resolve) => setImmediate(resolve))

/** A few hundred times the number of events in a second. */
const EVENTS_MAX = 300_000

const NOWHERE = { host: 'nowhere', port: 1 }

/** The class of the nodes. */
export type NodeMaker<Node extends VirtualNode> = new (
  member: Member,
  seed: string,
  time: VirtualTime,
  ways: Routes,
  plan: NodePlan,
) => Node

/** Some nodes that can be killed and cut off from each other, in virtual time. */
export class VirtualCluster<Node extends VirtualNode> {
  readonly time = new VirtualTime()
  readonly nodes: Node[]
  readonly problems: unknown[] = []
  readonly #network: VirtualNetwork
  readonly #consensus: ConsensusName
  readonly #make: NodeMaker<Node>
  /** The links that are cut, as `a>b`. */
  readonly #cuts = new Set<string>()
  readonly #dialled: { readonly from: string; readonly to: string; readonly client: unknown }[] = []

  constructor(
    make: NodeMaker<Node>,
    seed: string,
    names: readonly string[],
    snapshotAfterEntries = 60,
    consensus: ConsensusName = 'raft',
  ) {
    this.#consensus = consensus
    this.#make = make
    const random = seededRandom(`${seed} network`)
    this.#network = new VirtualNetwork(this.time, random, {
      nature: () => ({
        delayMsMax: between(random, 0.2, 4),
        capacityBytes: pick(random, [64 * 1024, 1024 * 1024]),
        splitting: pick(random, [0, 0.1, 0.5]),
      }),
    })
    this.#network.silence(NOWHERE.host, NOWHERE.port, true)
    const members = names.map(memberOf)
    const firstMembers: Members = { voters: members, outgoing: [], learners: [] }
    this.nodes = members.map((member) => this.#node(seed, member, firstMembers, snapshotAfterEntries))
  }

  /** Creates a node with an empty disk that is not a member yet. */
  newcomer(seed: string, name: string): Node {
    const node = this.#node(seed, memberOf(name), undefined, 60)
    this.nodes.push(node)
    return node
  }

  get leader(): Node | undefined {
    const leaders = this.nodes.filter(({ part }) => part?.replica.status().role === 'leader')
    return leaders.sort((a, b) => b.part!.replica.status().epoch - a.part!.replica.status().epoch)[0]
  }

  /** Every node is up and follows the same leader. */
  get isWell(): boolean {
    const { leader } = this
    return (
      leader !== undefined &&
      this.nodes.every(({ part }) => part?.replica.status().leader === leader.member.id)
    )
  }

  /** Nothing gets from one to the other, in this direction. */
  cut(from: VirtualNode, to: VirtualNode): void {
    this.#cuts.add(`${from.member.id}>${to.member.id}`)
    this.#applyCuts()
  }

  isolate(node: VirtualNode): void {
    for (const other of this.nodes) {
      if (other === node) continue
      this.cut(node, other)
      this.cut(other, node)
    }
  }

  /** Connects a client to a node. Partitions between nodes do not affect clients. */
  dial(node: Node): ReturnType<VirtualNetwork['connect']> {
    return this.#network.connect(clientAddressOf(node.member))
  }

  /** Every connection breaks, somewhere in what is on the way. */
  breakConnections(): void {
    for (const link of this.#network.links) if (!link.closed) link.reset()
  }

  heal(): void {
    this.#cuts.clear()
    this.#applyCuts()
  }

  async run(forMs: number): Promise<void> {
    const end = this.time.nowMs + forMs
    this.time.after(forMs, () => undefined)
    await this.#runUntil(() => this.time.nowMs >= end)
  }

  async until(condition: () => boolean, withinMs = 20_000): Promise<void> {
    const end = this.time.nowMs + withinMs
    await this.#runUntil(() => condition() || this.time.nowMs >= end)
    if (!condition()) throw new Error(`not within ${withinMs} ms: ${condition}`)
  }

  async settled<Result>(work: Promise<Result>, withinMs = 20_000): Promise<Result> {
    let isFinished = false
    const note = (): void => {
      isFinished = true
    }
    work.then(note, note)
    await this.until(() => isFinished, withinMs)
    return work
  }

  async #runUntil(done: () => boolean): Promise<void> {
    await this.time.run(settle, EVENTS_MAX, done)
    if (!done())
      throw new Error(`${EVENTS_MAX} events, and it is ${this.time.nowMs} ms: something goes in circles`)
  }

  #node(seed: string, member: Member, firstMembers: Members | undefined, snapshotAfterEntries: number): Node {
    const ways: Routes = {
      listen: ({ host, port }, accept) => this.#network.listen(host, port, accept),
      unlisten: ({ host, port }) => this.#network.unlisten(host, port),
      connect: (from, address) => this.#connect(from, address),
    }
    const failed = (error: unknown): void => void this.problems.push(error)
    return new this.#make(member, seed, this.time, ways, {
      consensus: this.#consensus,
      snapshotAfterEntries,
      firstMembers,
      failed,
    })
  }

  #connect(from: NodeId, address: ReturnType<typeof addressOf>): ReturnType<VirtualNetwork['connect']> {
    const to = address.host
    const isCut = this.#cuts.has(`${from}>${to}`) || this.#cuts.has(`${to}>${from}`)
    const client = this.#network.connect(isCut ? NOWHERE : address)
    if (!isCut) this.#dialled.push({ from, to, client })
    return client
  }

  /** A connection needs both directions; what is on its way in the one that is open still arrives. */
  #applyCuts(): void {
    for (const { from, to, client } of this.#dialled) {
      const link = this.#network.links.find((one) => one.client === client)
      if (!link || link.closed) continue
      if (this.#cuts.has(`${from}>${to}`)) link.toServer.stall()
      else link.toServer.resume()
      if (this.#cuts.has(`${to}>${from}`)) link.toClient.stall()
      else link.toClient.resume()
    }
  }
}
