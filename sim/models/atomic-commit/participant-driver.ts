import type {
  CommitWrite,
  Decision,
  Participant,
  ParticipantInput,
  ParticipantOutput,
  ParticipantRecord,
  TransactionId,
} from '../../../src/protocols/atomic-commit/index.ts'
import type { NodeId, WriteId } from '../../../src/protocols/consensus/index.ts'
import type { AnyMessage, Driver, DriverHost } from './driver.ts'
import type { CommitInvariants } from './invariants.ts'
import type { Stock } from './stock.ts'

/** Drives a participant, with a stock as its data. */
export class ParticipantDriver implements Driver<ParticipantRecord>, ParticipantOutput<AnyMessage> {
  readonly id: NodeId
  readonly #core: Participant<AnyMessage>
  readonly stock: Stock
  readonly #host: DriverHost<ParticipantRecord>
  readonly #invariants: CommitInvariants
  readonly #work = new Map<TransactionId, Uint8Array>()
  /** Cached fingerprint; most drivers do not change between two states. */
  #shown: { readonly nowMs: number; readonly text: string } | undefined
  /** Inputs caused by outputs, queued because a core is not reentrant. */
  readonly #inputs: ParticipantInput<AnyMessage>[] = []

  constructor(
    id: NodeId,
    core: Participant<AnyMessage>,
    stock: Stock,
    host: DriverHost<ParticipantRecord>,
    invariants: CommitInvariants,
  ) {
    this.id = id
    this.#core = core
    this.stock = stock
    this.#host = host
    this.#invariants = invariants
  }

  clone(host: DriverHost<ParticipantRecord>, invariants: CommitInvariants): ParticipantDriver {
    const copy = new ParticipantDriver(this.id, this.#core.clone(), this.stock.clone(), host, invariants)
    for (const [transaction, work] of this.#work) copy.#work.set(transaction, work)
    return copy
  }

  fingerprint(): string {
    const { nowMs } = this.#host
    if (this.#shown?.nowMs !== nowMs)
      this.#shown = {
        nowMs,
        text: `${this.#core.fingerprint(nowMs)} ${this.stock.fingerprint()} ${[...this.#work.keys()]}`,
      }
    return this.#shown.text
  }

  receive(from: NodeId, message: AnyMessage): void {
    this.#invariants.received(from, this.id, message)
    this.#step({ type: 'message', from, message, nowMs: this.#host.nowMs })
  }

  /** Does the transaction's work and passes the vote to the core. */
  vote(transaction: TransactionId): void {
    const work = this.#work.get(transaction)!
    this.#work.delete(transaction)
    const { vote, undo, redo } = this.stock.execute(transaction, work)
    this.#invariants.voted(this.id, transaction, vote)
    this.#step({ type: 'vote', transaction, vote, undo, redo, nowMs: this.#host.nowMs })
  }

  tick(): void {
    this.#step({ type: 'tick', nowMs: this.#host.nowMs })
  }

  written(id: WriteId): void {
    this.#step({ type: 'written', id })
  }

  get unfinished(): readonly TransactionId[] {
    return [...this.#core.status().inDoubt, ...this.stock.lockedBy]
  }

  get counts(): readonly number[] {
    return this.stock.counts
  }

  countsWith({ records }: CommitWrite<ParticipantRecord>): readonly number[] {
    return this.stock.writtenWith(records)
  }

  persist(write: CommitWrite<ParticipantRecord>): void {
    this.#host.persist(write)
  }

  sendNow(to: NodeId, message: AnyMessage): void {
    this.#host.send(to, message)
  }

  sendAfter(write: WriteId, to: NodeId, message: AnyMessage): void {
    this.#host.sendAfter(write, to, message)
  }

  askVote(transaction: TransactionId, work: Uint8Array): void {
    if (!this.#host.reaches()) return
    this.#invariants.asked(this.id, transaction)
    this.#work.set(transaction, work)
    this.#host.work(transaction)
  }

  applyDecision(transaction: TransactionId, decision: Decision, payload: Uint8Array): void {
    if (!this.#host.reaches()) return
    this.#host.trace(decision === 'commit' ? `redoes ${transaction}` : `undoes ${transaction}`)
    this.#invariants.applied(this.id, transaction, decision)
    this.stock.apply(payload)
    this.#inputs.push({ type: 'applied', transaction })
  }

  releaseLocks(transaction: TransactionId): void {
    if (!this.#host.reaches()) return
    this.#host.trace(`unlocks ${transaction}`)
    this.#invariants.released(this.id, transaction)
    this.stock.release(transaction)
  }

  dropped(reason: string): void {
    this.#host.trace(`ignores it: ${reason}`)
  }

  trace(event: string): void {
    this.#host.trace(event)
  }

  #step(input: ParticipantInput<AnyMessage>): void {
    this.#shown = undefined
    this.#core.step(input, this)
    for (let next = this.#inputs.shift(); next; next = this.#inputs.shift()) this.#core.step(next, this)
  }
}
