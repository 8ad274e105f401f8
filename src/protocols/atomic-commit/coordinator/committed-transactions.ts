import { assert } from '../../../platform/base/index.ts'
import type { NodeId, WriteId } from '../../consensus/index.ts'
import { RECOVERED } from '../commit-types.ts'
import type { CommitMessage } from '../messages.ts'
import type { CoordinatorRecord } from '../records.ts'
import { renewed } from '../renewed.ts'
import { msUntil, type Retry, retryAfter, retryNow, retryWithBackoff } from '../retry.ts'
import type { TransactionId } from '../transaction-id.ts'
import type { CoordinatorOutput } from './coordinator.ts'
import type { CoordinatorEpoch } from './coordinator-epoch.ts'

type Output = CoordinatorOutput<CommitMessage>

/** A transaction that is committed once `write` is durable. */
interface Committed {
  readonly write: WriteId
  readonly unacknowledged: readonly NodeId[]
  readonly retry: Retry
}

/** Phase two on the coordinator: keeps each commit decision and resends COMMIT until every participant has sent ACK. */
export class CommittedTransactions {
  readonly #epoch: CoordinatorEpoch
  readonly #repeatMs: number
  #transactions = new Map<TransactionId, Committed>()
  /** Transactions whose commit record is being written. */
  #recording = new Map<WriteId, TransactionId>()

  constructor(epoch: CoordinatorEpoch, repeatMs: number) {
    this.#epoch = epoch
    this.#repeatMs = repeatMs
  }

  get size(): number {
    return this.#transactions.size
  }

  /** Decided, but not durably. */
  get recording(): readonly TransactionId[] {
    return [...this.#recording.values()]
  }

  get unacknowledged(): readonly TransactionId[] {
    const recording = new Set(this.#recording.values())
    return [...this.#transactions.keys()].filter((id) => !recording.has(id))
  }

  /** Restores a commit decision from the log. */
  recover(id: TransactionId, unacknowledged: readonly NodeId[]): void {
    const retry = retryNow(this.#repeatMs)
    this.#transactions.set(id, { write: RECOVERED, unacknowledged, retry })
  }

  forget(id: TransactionId): void {
    this.#transactions.delete(id)
  }

  /** Logs the commit decision, and sends COMMIT once it is durable. */
  add(id: TransactionId, participants: readonly NodeId[], nowMs: number, out: Output): void {
    const write = this.#epoch.persist(recordOf(id, participants), true, out)
    this.#transactions = renewed(this.#transactions, write)
    this.#recording = renewed(this.#recording, write)
    const retry = retryAfter(nowMs, this.#repeatMs)
    this.#transactions.set(id, { write, unacknowledged: participants, retry })
    this.#recording.set(write, id)
    sendCommit(participants, id, write, out)
  }

  written(write: WriteId, out: Output): void {
    const id = this.#recording.get(write)
    if (id === undefined) return
    this.#recording.delete(write)
    out.outcome(id, { type: 'committed' })
  }

  /**
   * Aborts a transaction whose last agent rolled back. This is safe because the decision was never durable, and so
   * never sent.
   */
  rolledBack(write: WriteId, out: Output): void {
    const transaction = this.#recording.get(write)
    assert(transaction !== undefined, 'only a decision that is not durable is rolled back')
    const { unacknowledged } = this.#transactions.get(transaction)!
    this.#recording.delete(write)
    this.forget(transaction)
    for (const node of unacknowledged) out.sendNow(node, { type: 'abort', transaction })
    out.outcome(transaction, { type: 'aborted', reason: 'the last agent did not commit' })
  }

  acknowledged(from: NodeId, id: TransactionId, out: Output): void {
    const committed = this.#transactions.get(id)
    const unacknowledged = committed?.unacknowledged.filter((node) => node !== from) ?? []
    if (committed === undefined) out.dropped('duplicate ACK')
    else if (unacknowledged.length > 0)
      this.#transactions.set(id, { write: committed.write, unacknowledged, retry: committed.retry })
    else {
      this.#transactions.delete(id)
      this.#epoch.persist({ type: 'end', transaction: id }, false, out)
    }
  }

  /** Stops waiting for this participant's acknowledgements. */
  forgetParticipant(node: NodeId, out: Output): void {
    for (const [id, { unacknowledged }] of this.#transactions)
      if (unacknowledged.includes(node)) this.acknowledged(node, id, out)
  }

  /** Answers an inquiry with COMMIT. Returns false if the transaction is not known as committed. */
  answer(to: NodeId, id: TransactionId, out: Output): boolean {
    const committed = this.#transactions.get(id)
    if (committed) sendCommit([to], id, committed.write, out)
    return committed !== undefined
  }

  tick(nowMs: number, out: Output): void {
    for (const [id, committed] of this.#transactions) {
      const { write, unacknowledged, retry } = committed
      if (nowMs < retry.atMs) continue
      this.#transactions.set(id, { write, unacknowledged, retry: retryWithBackoff(nowMs, retry) })
      sendCommit(unacknowledged, id, write, out)
    }
  }

  /**
   * Aborts the decisions that are not durable yet: the coordinator was fenced, and its successor presumes them aborted.
   */
  abandon(reason: string, out: Output): void {
    for (const id of this.#recording.values()) out.outcome(id, { type: 'aborted', reason })
    this.#recording.clear()
    this.#transactions.clear()
  }

  records(): readonly CoordinatorRecord[] {
    return [...this.#transactions].map(([id, { unacknowledged }]) => recordOf(id, unacknowledged))
  }

  clone(epoch: CoordinatorEpoch): CommittedTransactions {
    const copy = new CommittedTransactions(epoch, this.#repeatMs)
    for (const [id, committed] of this.#transactions) copy.#transactions.set(id, committed)
    for (const [write, id] of this.#recording) copy.#recording.set(write, id)
    return copy
  }

  fingerprint(nowMs: number, nameOf: (id: NodeId) => string): string {
    const shown = [...this.#transactions].map(([id, { unacknowledged, retry }]) => {
      const time = `${msUntil(retry.atMs, nowMs)},${retry.afterMs}`
      return `${id}:${time}:${unacknowledged.map(nameOf).sort()}`
    })
    return `${shown.sort()} ${this.recording}`
  }
}

function sendCommit(to: readonly NodeId[], transaction: TransactionId, write: WriteId, out: Output): void {
  for (const node of to) out.sendAfter(write, node, { type: 'commit', transaction, claim: 'durable' })
}

function recordOf(transaction: TransactionId, participants: readonly NodeId[]): CoordinatorRecord {
  return { type: 'commit', transaction, participants }
}
