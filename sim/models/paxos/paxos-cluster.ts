import type { NodeId } from '../../../src/protocols/consensus/index.ts'
import type { PaxosMessage } from '../../../src/protocols/consensus/paxos/index.ts'
import type { Call, ExploredCluster, Fingerprint, Host, Run } from '../../simulator/index.ts'
import { PaxosInvariants } from './invariants.ts'
import { PaxosDisk } from './paxos-disk.ts'
import { idOf, PaxosNode, type PaxosWatcher } from './paxos-node.ts'
import type { PaxosTypes } from './paxos-types.ts'

/** One run: the nodes, and the invariants of each decision. */
export class PaxosCluster implements ExploredCluster<PaxosTypes>, PaxosWatcher {
  readonly #run: Run<PaxosTypes>
  readonly #ids: readonly NodeId[]
  readonly #nodes: PaxosNode[]
  readonly #invariants: Map<number, PaxosInvariants>

  constructor(run: Run<PaxosTypes>, from?: PaxosCluster) {
    this.#run = run
    this.#ids = Array.from({ length: run.nodes }, (_, node) => idOf(node))
    this.#nodes = from ? [...from.#nodes] : []
    this.#invariants = new Map(
      from ? [...from.#invariants].map(([decision, known]) => [decision, known.clone()]) : [],
    )
  }

  copy(): PaxosCluster {
    return new PaxosCluster(this.#run, this)
  }

  resume(node: number, disk: PaxosDisk): PaxosNode {
    this.#watch(node, disk)
    this.#nodes[node] = this.#nodes[node]!.copy(this)
    return this.#nodes[node]
  }

  emptyDisk(): PaxosDisk {
    return new PaxosDisk()
  }

  start(host: Host<PaxosTypes>, disk: PaxosDisk): PaxosNode {
    this.#watch(host.node, disk)
    this.#nodes[host.node] = new PaxosNode(host, this.#ids, disk.states, this, this.#run.settings ?? {})
    return this.#nodes[host.node]!
  }

  received(message: PaxosMessage): void {
    if (message.type === 'refuse') this.#run.saw('refused ballot')
    if (message.type === 'promise' && message.accepted) this.#run.saw('value adopted')
  }

  proposed(decision: number, node: NodeId, message: PaxosMessage): void {
    if (message.type === 'accept') this.#of(decision).proposed(node, message.ballot, message.value)
  }

  learned(decision: number, node: NodeId, value: Uint8Array): void {
    this.#of(decision).learned(node, value)
  }

  checkNode(): void {}

  checkAll(): void {}

  isSettled(staysAway: (node: number) => boolean): boolean {
    return this.#nodes.every(({ isSettled }, node) => isSettled || staysAway(node))
  }

  /** Checks that all clients of a decision got the same value, and that a client proposed it. */
  checkCalls(calls: readonly Call<PaxosTypes>[]): void {
    const answers = new Map<number, unknown>()
    for (const { operation, outcome, value } of calls) {
      const { decision } = operation
      if (outcome !== 'executed') continue
      if (answers.has(decision) && answers.get(decision) !== value)
        this.#run.violated(
          'clients get the same value',
          `decision ${decision}: ${value}, ${answers.get(decision)}`,
        )
      if (!calls.some((call) => call.operation.decision === decision && call.operation.value === value))
        this.#run.violated('what is chosen was proposed', `decision ${decision}: ${value}`)
      answers.set(decision, value)
    }
  }

  fingerprintNode(node: number, into: Fingerprint): void {
    into.text(this.#nodes[node]!.fingerprint())
  }

  fingerprint(into: Fingerprint): void {
    for (const [decision, known] of this.#invariants) into.text(`${decision}:${known.fingerprint()}`)
  }

  /** Reports the disk's existing and future states to the invariant checker. */
  #watch(node: number, disk: PaxosDisk): void {
    disk.watcher = ({ decision, state }) => this.#of(decision).wrote(idOf(node), state)
    for (const [decision, state] of disk.states) disk.watcher({ decision, state })
  }

  #of(decision: number): PaxosInvariants {
    let known = this.#invariants.get(decision)
    if (known === undefined) {
      known = new PaxosInvariants(this.#ids, (...violation) => this.#run.violated(...violation))
      this.#invariants.set(decision, known)
    }
    return known
  }
}
