import {
  type Branch,
  type CommitWrite,
  type Coordinator,
  type CoordinatorInput,
  type CoordinatorOutput,
  type CoordinatorRecord,
  parseTransactionId,
  type TransactionEnd,
  type TransactionId,
} from '../../../src/protocols/atomic-commit/index.ts'
import type { NodeId, RequestId, WriteId } from '../../../src/protocols/consensus/index.ts'
import type { AnyMessage, Driver, DriverHost } from './driver.ts'
import type { CommitInvariants } from './invariants.ts'

/** Drives a coordinator, and plays an application that commits each transaction as soon as it has begun. */
export class CoordinatorDriver implements Driver<CoordinatorRecord>, CoordinatorOutput<AnyMessage> {
  readonly id: NodeId
  readonly counts: readonly number[] = []
  readonly #core: Coordinator<AnyMessage>
  readonly #host: DriverHost<CoordinatorRecord>
  readonly #invariants: CommitInvariants
  readonly #rolledBackOneIn: number
  /** Decision writes that the last agent will roll back. The core's fingerprint already determines them. */
  #doomed: readonly WriteId[] = []
  readonly #asked = new Map<RequestId, readonly Branch[]>()
  readonly #requests = new Map<TransactionId, RequestId>()
  /** Cached fingerprint; most drivers do not change between two states. */
  #shown: { readonly nowMs: number; readonly text: string } | undefined
  /** Inputs caused by outputs, queued because a core is not reentrant. */
  readonly #inputs: CoordinatorInput<AnyMessage>[] = []

  constructor(
    id: NodeId,
    core: Coordinator<AnyMessage>,
    host: DriverHost<CoordinatorRecord>,
    invariants: CommitInvariants,
    rolledBackOneIn: number = Number.POSITIVE_INFINITY,
  ) {
    this.#rolledBackOneIn = rolledBackOneIn
    this.id = id
    this.#core = core
    this.#host = host
    this.#invariants = invariants
  }

  clone(host: DriverHost<CoordinatorRecord>, invariants: CommitInvariants): CoordinatorDriver {
    const copy = new CoordinatorDriver(this.id, this.#core.clone(), host, invariants, this.#rolledBackOneIn)
    copy.#doomed = this.#doomed
    for (const [request, branches] of this.#asked) copy.#asked.set(request, branches)
    for (const [transaction, request] of this.#requests) copy.#requests.set(transaction, request)
    return copy
  }

  fingerprint(): string {
    const { nowMs } = this.#host
    if (this.#shown?.nowMs !== nowMs) {
      const asked = [...this.#asked.values()].flat().map(({ incarnation }) => incarnation)
      this.#shown = { nowMs, text: `${this.#core.fingerprint(nowMs)} ${[...this.#requests]} ${asked}` }
    }
    return this.#shown.text
  }

  commit(request: RequestId, branches: readonly Branch[]): void {
    this.#asked.set(request, branches)
    this.#step({ type: 'begin', request, nowMs: this.#host.nowMs })
  }

  receive(from: NodeId, message: AnyMessage): void {
    this.#invariants.received(from, this.id, message)
    this.#step({ type: 'message', from, message, nowMs: this.#host.nowMs })
  }

  tick(): void {
    this.#step({ type: 'tick', nowMs: this.#host.nowMs })
  }

  written(id: WriteId): void {
    const type = this.#doomed.includes(id) ? 'rolled-back' : 'written'
    this.#doomed = this.#doomed.filter((other) => other !== id)
    this.#step({ type, id })
  }

  /** Reports that a shared log refused the write, because another coordinator has taken over. */
  refused(id: WriteId): void {
    this.#step({ type: 'refused', id })
  }

  get unfinished(): readonly TransactionId[] {
    const { undecided, unacknowledged } = this.#core.status()
    return [...undecided, ...unacknowledged]
  }

  countsWith(): readonly number[] {
    return this.counts
  }

  persist(write: CommitWrite<CoordinatorRecord>): void {
    const isDoomed = write.records.some(
      (record) =>
        record.type === 'commit' &&
        parseTransactionId(record.transaction)!.number % this.#rolledBackOneIn === 0,
    )
    if (isDoomed) this.#doomed = [...this.#doomed, write.id]
    this.#host.persist(isDoomed ? { ...write, records: [] } : write)
  }

  sendNow(to: NodeId, message: AnyMessage): void {
    this.#host.send(to, message)
  }

  sendAfter(write: WriteId, to: NodeId, message: AnyMessage): void {
    if (!this.#doomed.includes(write)) this.#host.sendAfter(write, to, message)
  }

  begun(request: RequestId, transaction: TransactionId): void {
    if (!this.#host.reaches()) return
    this.#host.trace(`begins ${transaction}`)
    const branches = this.#asked.get(request)!
    this.#asked.delete(request)
    this.#requests.set(transaction, request)
    this.#invariants.enlisted(transaction, branches)
    this.#inputs.push({ type: 'commit', transaction, branches, nowMs: this.#host.nowMs })
  }

  rejected(request: RequestId, reason: string): void {
    if (!this.#host.reaches()) return
    this.#host.trace(`rejects a transaction: ${reason}`)
    this.#asked.delete(request)
    this.#host.answer(request, { type: 'aborted', reason })
  }

  outcome(transaction: TransactionId, end: TransactionEnd): void {
    if (!this.#host.reaches()) return
    this.#host.trace(`reports ${transaction} ${end.type}${end.type === 'committed' ? '' : `: ${end.reason}`}`)
    this.#invariants.ended(this.id, transaction, end)
    const request = this.#requests.get(transaction)
    this.#requests.delete(transaction)
    if (request !== undefined) this.#host.answer(request, end)
  }

  dropped(reason: string): void {
    this.#host.trace(`ignores it: ${reason}`)
  }

  trace(event: string): void {
    this.#host.trace(event)
  }

  #step(input: CoordinatorInput<AnyMessage>): void {
    this.#shown = undefined
    this.#core.step(input, this)
    for (let next = this.#inputs.shift(); next; next = this.#inputs.shift()) this.#core.step(next, this)
  }
}
