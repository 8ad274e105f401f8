import type {
  AtomicCommit,
  CoordinatorRecord,
  ParticipantRecord,
} from '../../../src/protocols/atomic-commit/index.ts'
import type { RequestId } from '../../../src/protocols/consensus/index.ts'
import type { ExploredCluster, Fingerprint, Host, Run } from '../../simulator/index.ts'
import { CommitDisk } from './commit-disk.ts'
import { type CommitEnvironment, CommitNode } from './commit-node.ts'
import type { CommitTypes, Envelope } from './commit-types.ts'
import { CoordinatorDriver } from './coordinator-driver.ts'
import type { AnyMessage } from './driver.ts'
import { CommitInvariants } from './invariants.ts'
import { idOf } from './node-ids.ts'
import { ParticipantDriver } from './participant-driver.ts'
import { SimulatedHost } from './simulated-host.ts'
import { INITIAL_COUNT, Stock } from './stock.ts'
import { branchesOf, ITEMS, type Transfer } from './transfer.ts'

/** Much shorter than the defaults, since a run lasts only seconds. Their relative order is the same. */
export const COORDINATOR_TIMES = { openTimeoutMs: 1_000, voteTimeoutMs: 200, repeatMs: 50 } as const
export const DOUBT_MS = 100
/** Exceeds the longest pause of a live coordinator. */
const THREE_PHASE_DOUBT_MS = 500

/** Coverage counters for the messages that occur only after a fault. */
const COUNTERS: Partial<Record<Envelope['type'], string>> = {
  inquire: 'doubt',
  'state-request': 'doubt',
  forgotten: 'work lost in a restart',
  preabort: 'majority bound to abort',
}

/** The nodes of one 2PC or 3PC run, with the invariant checker. */
export class CommitCluster implements ExploredCluster<CommitTypes>, CommitEnvironment {
  readonly #run: Run<CommitTypes>
  readonly #protocol: AtomicCommit<AnyMessage>
  readonly invariants: CommitInvariants
  readonly #nodes: CommitNode[]
  /** Number of starts of each node. An application learns it from the nodes that it works with. */
  readonly #incarnations: number[]

  constructor(run: Run<CommitTypes>, protocol: AtomicCommit<AnyMessage>, from?: CommitCluster) {
    const participants = Array.from({ length: run.nodes }, (_, node) => idOf('participant', node))
    this.#run = run
    this.#protocol = protocol
    this.invariants = from
      ? from.invariants.clone()
      : new CommitInvariants(participants, (...violation) => run.violated(...violation))
    this.#nodes = from ? [...from.#nodes] : []
    this.#incarnations = from ? [...from.#incarnations] : participants.map(() => 0)
  }

  copy(): CommitCluster {
    return new CommitCluster(this.#run, this.#protocol, this)
  }

  resume(node: number, disk: CommitDisk): CommitNode {
    this.#watch(node, disk)
    this.#nodes[node] = this.#nodes[node]!.copy(this)
    return this.#nodes[node]
  }

  emptyDisk(): CommitDisk {
    return new CommitDisk(Array(ITEMS).fill(INITIAL_COUNT))
  }

  start(host: Host<CommitTypes>, disk: CommitDisk): CommitNode {
    const { node } = host
    const [c, p] = [idOf('coordinator', node), idOf('participant', node)]
    const incarnation = ++this.#incarnations[node]!
    if (incarnation > 1) this.#run.saw('restart')
    const coordinator = this.#protocol.coordinator({
      id: c,
      records: disk.coordinator,
      options: COORDINATOR_TIMES,
    })
    const doubtMs = this.#run.settings.termination ? THREE_PHASE_DOUBT_MS : DOUBT_MS
    const participant = this.#protocol.participant({
      id: p,
      incarnation,
      records: disk.participant,
      options: { doubtMs },
    })
    const coordinatorHost = new SimulatedHost<CoordinatorRecord>(host, 'coordinator')
    const participantHost = new SimulatedHost<ParticipantRecord>(host, 'participant')
    const stock = Stock.recovered(disk.counts, disk.participant)
    this.#watch(node, disk)
    this.#nodes[node] = new CommitNode(
      host,
      coordinatorHost.runs(
        new CoordinatorDriver(
          c,
          coordinator,
          coordinatorHost,
          this.invariants,
          this.#run.settings.rolledBackOneIn,
        ),
      ),
      participantHost.runs(new ParticipantDriver(p, participant, stock, participantHost, this.invariants)),
      this,
    )
    return this.#nodes[node]
  }

  checkNode(): void {}

  checkAll(): void {}

  isSettled(): boolean {
    return this.#nodes.every(({ unfinished }) => unfinished.every((id) => this.invariants.isStuck(id)))
  }

  /** A blocked 3PC transaction may hold the locks that every probe needs. */
  isStuck(): boolean {
    return this.isSettled() && this.#nodes.some(({ unfinished }) => unfinished.length > 0)
  }

  checkCalls(): void {
    if (this.#nodes.every(({ unfinished }) => unfinished.length === 0)) checkStock(this.#run, this.#nodes)
  }

  fingerprintNode(node: number, into: Fingerprint): void {
    into.text(this.#nodes[node]!.fingerprint())
  }

  fingerprint(into: Fingerprint): void {
    into.value(this.#incarnations)
    into.text(this.invariants.fingerprint())
  }

  commit(coordinator: CoordinatorDriver, request: RequestId, transfer: Transfer): void {
    coordinator.commit(request, branchesOf(transfer, this.#incarnations))
  }

  received(type: Envelope['type']): void {
    const counter = COUNTERS[type]
    if (counter) this.#run.saw(counter)
  }

  /** Reports the disk's existing and future records to the invariant checker. */
  #watch(node: number, disk: CommitDisk): void {
    const [c, p] = [idOf('coordinator', node), idOf('participant', node)]
    disk.watcher = ({ side, records }) => {
      if (side === 'coordinator') for (const record of records) this.invariants.decided(c, record)
      else for (const record of records) this.invariants.prepared(p, record)
    }
    disk.watcher({ side: 'coordinator', records: disk.coordinator })
    disk.watcher({ side: 'participant', records: disk.participant, counts: disk.counts })
  }
}

/** Checks that transfers preserve the total of each item, whatever their outcomes. */
export function checkStock(
  run: Pick<Run, 'nodes' | 'violated'>,
  stocks: readonly { readonly counts: readonly number[] }[],
): void {
  for (let item = 0; item < ITEMS; item++) {
    const total = stocks.reduce((sum, { counts }) => sum + counts[item]!, 0)
    if (total !== run.nodes * INITIAL_COUNT)
      run.violated('transfers preserve the total stock', `${total} of item ${item}`)
  }
}
