import {
  type AsyncClosable,
  type FenbuError,
  isFenbuError,
  type Random,
  sleep,
  type Timers,
} from '../../base/index.ts'
import type { Member, Members, NodeId } from '../../consensus/index.ts'
import type { DialWorld, Service } from '../../host/index.ts'
import { clusterError } from '../errors.ts'
import type { Replica } from '../replica.ts'
import {
  type AdminRequest,
  askServer,
  type GroupReport,
  handleAdminRequest,
  type NodeReport,
} from './admin.ts'
import { decideBootstrap, type Membership } from './bootstrap.ts'
import type { PeerCredentials } from './connection/credentials.ts'
import type { NodeIdentity } from './connection/node-identity.ts'
import type { PeerOptions } from './connection/peer-options.ts'
import { ADMIN_GROUP, Peers } from './connection/peers.ts'

export interface ClusterNodeSetup {
  readonly world: DialWorld & { readonly random: Random; readonly timers: Timers }
  readonly identity: NodeIdentity
  /** Where the others reach this server. */
  readonly address: string
  /** The servers to found a cluster with, this one among them. */
  readonly seeds: readonly string[]
  /** Empty for a server that has not found its cluster, or was taken in later. */
  readonly initialMembers: Membership['founders']
  readonly credentials?: PeerCredentials
  /** Writes that the disk has made durable, ever. */
  readonly written: () => number
  /** Something is wrong that people should look at; said once while it lasts. */
  readonly onProblem?: (problem: string) => void
  /** The server must stop. */
  readonly onFailure?: (error: FenbuError) => void
  readonly peers?: PeerOptions
}

/** Pause between two rounds of asking who is there. */
const RETRY_MS = 250
const REPORT_TIMEOUT_MS = 2_000
/** Wishes of people that are carried out at a time: for each that adds a server this one connects to an address. */
const CHANGES_MAX = 16
/** At what belongs to one change of the members. */
const ATTEMPTS_MAX = 10
/** Nobody need hear that servers which are started together are not there yet, or that one is started anew. */
const WARN_AFTER_MS = 3_000

type GroupReplica = Pick<
  Replica<never>,
  'status' | 'appliedIndex' | 'ignored' | 'changeMembers' | 'transfer' | 'readBarrier'
>

/** One server of a cluster: finds the others, says who takes part, takes in and lets go. Its groups are replicas. */
export class ClusterNode implements AsyncClosable {
  readonly peers: Peers
  readonly #setup: ClusterNodeSetup
  readonly #seeds: readonly string[]
  readonly #groups = new Map<string, GroupReplica>()
  #initialMembers: Membership['founders']
  #lastProblem = ''
  #changesInFlight = 0
  #isClosed = false

  constructor(setup: ClusterNodeSetup) {
    const { world, identity, address, credentials, written, onFailure, peers } = setup
    this.#setup = setup
    this.#seeds = [...setup.seeds].sort()
    this.#initialMembers = setup.initialMembers
    this.peers = new Peers({
      world,
      identity,
      address,
      written,
      onProblem: (peer) => void world.upkeep.after(WARN_AFTER_MS, () => this.#warnIfUnreachable(peer)),
      ...(credentials && { credentials }),
      ...(onFailure && { onStaleData: onFailure }),
      ...(peers && { options: peers }),
    })
    this.peers.group(ADMIN_GROUP, {
      message: () => undefined,
      request: (_from, payload, answer) =>
        handleAdminRequest(payload, (request) => this.#serve(request), answer),
    })
  }

  /** For the listener at `address`. */
  service(): Service {
    return this.peers.service()
  }

  /** Whom a group begins with; undefined if this server was taken in later, and will be told. */
  get firstMembers(): Members | undefined {
    if (this.#initialMembers.length === 0) return undefined
    return { voters: this.#initialMembers.map(memberOf), outgoing: [], learners: [] }
  }

  /**
   * For a server without data: resolves once it founded a cluster with all others, or was taken into one. `keep` makes
   * that durable before anybody is told. Rejects with `CLUSTER_MISCONFIGURED`.
   */
  async findCluster(persist: (membership: Membership) => Promise<void>): Promise<void> {
    const { address, identity, world } = this.#setup
    const others = this.#seeds.filter((seed) => seed !== address)
    const sinceMs = world.clock.monotonicMs()
    while (!this.#isClosed) {
      const answers = await Promise.all(others.map((seed) => this.#fetchReport(seed)))
      const server = { nodeId: identity.nodeId, address, seats: this.#seeds }
      const verdict = decideBootstrap(server, new Map(others.map((seed, i) => [seed, answers[i]!])))
      if ('membership' in verdict) {
        await persist(verdict.membership)
        this.#initialMembers = verdict.membership.founders
        this.peers.join(verdict.membership.clusterId)
        return
      }
      if (world.clock.monotonicMs() - sinceMs > WARN_AFTER_MS)
        this.#warn(`waiting for the cluster: ${verdict.waiting.join('; ')}`)
      await sleep(world.timers, RETRY_MS)
    }
    throw clusterError('CLUSTER_CLOSED', 'the server was closed before it had found its cluster')
  }

  addGroup(name: string, replica: GroupReplica): void {
    this.#groups.set(name, replica)
  }

  report(): NodeReport {
    const { clusterId, nodeId } = this.peers.identity
    return {
      clusterId,
      nodeId,
      address: this.#setup.address,
      seats: this.#seeds,
      founders: this.#initialMembers,
      groups: [...this.#groups].map(([name, replica]) => groupReport(name, replica)),
      peers: this.peers.status(),
      refused: Object.fromEntries(this.peers.refused),
    }
  }

  async close(): Promise<void> {
    this.#isClosed = true
    await this.peers.close()
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  async #fetchReport(seed: string): Promise<NodeReport | Error> {
    const { credentials, world } = this.#setup
    try {
      return await askServer(
        seed,
        { ask: 'report' },
        { world, timeoutMs: REPORT_TIMEOUT_MS, ...(credentials && { credentials }) },
      )
    } catch (error) {
      if (!isFenbuError(error)) throw error
      return error
    }
  }

  async #serve(request: AdminRequest): Promise<NodeReport> {
    if (request.ask === 'report') return this.report()
    if (this.#changesInFlight >= CHANGES_MAX)
      throw clusterError('CLUSTER_REJECTED', `${CHANGES_MAX} changes of the members are under way already`)
    this.#changesInFlight++
    try {
      await this.#execute(request)
    } finally {
      this.#changesInFlight--
    }
    return this.report()
  }

  async #execute(request: Exclude<AdminRequest, { readonly ask: 'report' }>): Promise<void> {
    if (request.ask === 'add') await this.#add(request.address)
    else if (request.ask === 'remove') await this.#remove(request.node as NodeId)
    else for (const replica of this.#groups.values()) await replica.transfer(request.node as NodeId)
  }

  async #add(address: string): Promise<void> {
    const { clusterId } = this.peers.identity
    const newcomer = await this.#withRetries(async () => {
      const answer = await this.#fetchReport(address)
      if (answer instanceof Error) throw answer
      return answer
    })
    const id = newcomer.nodeId as NodeId
    if (newcomer.clusterId !== '' && newcomer.clusterId !== clusterId)
      throw clusterError(
        'CLUSTER_FOREIGN',
        `${address} has the data of cluster ${newcomer.clusterId}; start it with an empty folder`,
      )
    const isOther = (member: Member): boolean => member.id !== id
    const members = await this.#allMembers()
    const elsewhere = members.find((member) => member.id === id && member.address !== address)
    // One that has moved says so itself. Another name for it may mean something else to the others, as localhost does.
    if (elsewhere && newcomer.address !== address)
      throw clusterError(
        'CLUSTER_REJECTED',
        `${address} is member ${id} already, at ${elsewhere.address}; to move it, start it with its new address first`,
      )
    const former = members.find((member) => member.address === address && isOther(member))
    if (former)
      throw clusterError(
        'CLUSTER_REJECTED',
        `${address} is the address of member ${former.id}; remove it first`,
      )
    await this.#change(({ voters, learners }) => [
      [...voters.filter(isOther), { id, address }],
      learners.filter(isOther),
    ])
  }

  async #remove(node: NodeId): Promise<void> {
    const stays = ({ id }: Member): boolean => id !== node
    // One of some groups only is left of an attempt that failed half-way.
    if ((await this.#allMembers()).every(stays))
      throw clusterError('CLUSTER_REJECTED', `${node} is no member`)
    await this.#change(({ voters, learners }) => [voters.filter(stays), learners.filter(stays)])
  }

  /** The members of all groups. */
  async #allMembers(): Promise<Member[]> {
    const replicas = [...this.#groups.values()]
    const members = await Promise.all(
      replicas.map((replica) => this.#withRetries(() => newestMembers(replica))),
    )
    return members.flatMap(({ voters, learners }) => [...voters, ...learners])
  }

  /** In one group after the other. */
  async #change(
    wanted: (present: Members) => readonly [voters: readonly Member[], learners: readonly Member[]],
  ): Promise<void> {
    let mayHaveChanged = false
    const attempt = async (replica: GroupReplica): Promise<void> => {
      const [voters, learners] = wanted(await newestMembers(replica))
      await this.#checkMajority(voters)
      await replica.changeMembers(voters, learners).catch((error: unknown) => {
        if (isFenbuError(error) && error.outcome !== 'not-executed') mayHaveChanged = true
        throw error
      })
      mayHaveChanged = true
    }
    try {
      for (const replica of this.#groups.values()) await this.#withRetries(() => attempt(replica))
    } catch (cause) {
      if (!mayHaveChanged || !isFenbuError(cause)) throw cause
      throw clusterError(
        'CLUSTER_UNKNOWN',
        `the members may have changed, or some of them; the last attempt: ${cause.message}`,
        { cause },
      )
    }
  }

  /**
   * From its first entry on a change needs a majority of the new voters, and so would taking it back. They are asked now:
   * the connection to a server that froze stays open for a while.
   */
  async #checkMajority(voters: readonly Member[]): Promise<void> {
    const answers = await Promise.all(voters.map((voter) => this.#responds(voter)))
    const absent = voters.filter((_, at) => !answers[at]).map(({ id, address }) => `${id} at ${address}`)
    if (absent.length > 0 && absent.length * 2 >= voters.length)
      throw clusterError(
        'CLUSTER_REJECTED',
        `the ${voters.length} voters after this change would have no majority without ${absent.join(', ')}; ` +
          'first start or remove whoever does not answer',
      )
  }

  async #responds({ id, address }: Member): Promise<boolean> {
    if (id === this.peers.identity.nodeId) return true
    const answer = await this.#fetchReport(address)
    return !(answer instanceof Error) && answer.nodeId === id
  }

  /** Asks again, if a leader is missing or new for a moment, or a server too busy to answer: it comes to the same. */
  async #withRetries<Result>(work: () => Promise<Result>): Promise<Result> {
    for (let attempts = 1; ; attempts++)
      try {
        return await work()
      } catch (error) {
        if (!isFenbuError(error) || this.#isClosed || attempts === ATTEMPTS_MAX) throw error
        await sleep(this.#setup.world.timers, RETRY_MS)
      }
  }

  #warnIfUnreachable({ id, address }: Member): void {
    const problem = this.peers.status().find((peer) => peer.id === id)?.problem
    if (problem !== undefined && !this.#isClosed) this.#warn(`member ${id} at ${address} is away: ${problem}`)
  }

  #warn(problem: string): void {
    if (problem === this.#lastProblem) return
    this.#lastProblem = problem
    this.#setup.onProblem?.(problem)
  }
}

function memberOf({ id, address }: Membership['founders'][number]): Member {
  return { id: id as NodeId, address }
}

/** This server may lag behind: whoever was taken in meanwhile must not be left out of the next change. */
async function newestMembers(replica: GroupReplica): Promise<Members> {
  await replica.readBarrier()
  return replica.status().members
}

function groupReport(name: string, replica: GroupReplica): GroupReport {
  const { members, ...status } = replica.status()
  return {
    name,
    ...status,
    ...members,
    appliedIndex: replica.appliedIndex,
    ignored: Object.fromEntries(replica.ignored),
  }
}
