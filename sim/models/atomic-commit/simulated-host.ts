import type {
  CommitWrite,
  TransactionEnd,
  TransactionId,
} from '../../../src/protocols/atomic-commit/index.ts'
import type { NodeId, RequestId, WriteId } from '../../../src/protocols/consensus/index.ts'
import type { Host } from '../../simulator/index.ts'
import type { CommitUnit } from './commit-disk.ts'
import type { CommitTypes } from './commit-types.ts'
import type { AnyMessage, Driver, DriverHost } from './driver.ts'
import { idOf, SIDES, type Side } from './node-ids.ts'

/** The client's outcome for each transaction outcome. */
export const OUTCOMES = { committed: 'executed', aborted: 'not-executed', unknown: 'unknown' } as const
/** Upper bound on the duration of a branch's work, in ms. */
const WORK_MS = 16

/** Connects a driver to the simulator. Both roles of a node share one disk, with separate write numbers. */
export class SimulatedHost<Record extends CommitUnit['records'][number]> implements DriverHost<Record> {
  readonly #host: Host<CommitTypes>
  readonly #side: Side
  readonly #id: NodeId
  #driver: Driver<Record> | undefined

  constructor(host: Host<CommitTypes>, side: Side) {
    this.#host = host
    this.#side = side
    this.#id = idOf(side, host.node)
  }

  /** Attaches the driver. */
  runs<Runs extends Driver<Record>>(driver: Runs): Runs {
    this.#driver = driver
    return driver
  }

  get nowMs(): number {
    return this.#host.monotonicMs
  }

  send(to: NodeId, message: AnyMessage): void {
    this.#host.send(nodeOf(to), { type: message.type, from: this.#id, to, message })
  }

  sendAfter(write: WriteId, to: NodeId, message: AnyMessage): void {
    const envelope = { type: message.type, from: this.#id, to, message }
    this.#host.sendAfter(this.#numberOf(write), nodeOf(to), envelope)
  }

  persist(write: CommitWrite<Record>): void {
    const { id, records } = write
    const counts = this.#driver!.countsWith(write)
    this.#host.persist(this.#numberOf(id), { side: this.#side, records, counts } as CommitUnit)
  }

  work(transaction: TransactionId): void {
    const takesMs = (this.#host.seed + transaction.length * 7) % WORK_MS
    this.#host.after(takesMs, () => this.#driver?.vote?.(transaction))
  }

  answer(request: RequestId, { type }: TransactionEnd): void {
    this.#host.answer(request, OUTCOMES[type])
  }

  reaches(): boolean {
    return this.#host.reaches()
  }

  trace(): void {}

  #numberOf(write: WriteId): number {
    return 2 * write + SIDES.indexOf(this.#side)
  }
}

function nodeOf(id: NodeId): number {
  return Number(id.slice(1))
}
