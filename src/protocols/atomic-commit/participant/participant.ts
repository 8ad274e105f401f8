import type { Message, NodeId, WriteId } from '../../consensus/index.ts'
import type { CommitMachine, CommitOutput, Decision, Vote } from '../commit-types.ts'
import type { ParticipantOptions } from '../options.ts'
import type { ParticipantRecord } from '../records.ts'
import type { TransactionId } from '../transaction-id.ts'

/** A participant: runs a branch of a transaction, votes on it, and applies the decision, also after a crash. */
export interface Participant<M extends Message>
  extends CommitMachine<ParticipantInput<M>, ParticipantOutput<M>, ParticipantStatus, ParticipantRecord> {
  clone(): Participant<M>
}

export interface ParticipantStart {
  readonly id: NodeId
  /** Unique for every start: a durable counter or a large random number. */
  readonly incarnation: number
  /** All its persisted records, in order; empty on the first start. */
  readonly records: readonly ParticipantRecord[]
  readonly options?: ParticipantOptions
}

/** Times are those of a monotonic clock, in milliseconds. */
export type ParticipantInput<M extends Message> =
  | { readonly type: 'tick'; readonly nowMs: number }
  /**
   * The host's answer to `askVote`. With `yes` it keeps its locks, and can commit with `redo` or abort with `undo`,
   * also after a crash. With any other vote it has discarded the work.
   */
  | {
      readonly type: 'vote'
      readonly transaction: TransactionId
      readonly vote: Vote
      readonly undo: Uint8Array
      readonly redo: Uint8Array
      readonly nowMs: number
    }
  /** The host has applied the decision, at least as durably as the next record. */
  | { readonly type: 'applied'; readonly transaction: TransactionId }
  | { readonly type: 'written'; readonly id: WriteId }
  | { readonly type: 'message'; readonly from: NodeId; readonly nowMs: number; readonly message: M }

export interface ParticipantOutput<M extends Message> extends CommitOutput<M, ParticipantRecord> {
  /** Asks the host to do the work, take its locks and answer with `vote`. Called at most once per transaction. */
  askVote(transaction: TransactionId, work: Uint8Array): void
  /**
   * Asks the host to apply the decision and answer with `applied`. `payload` is the host's redo or undo data. It must
   * be idempotent, since it may be repeated after a crash. A host that keeps data and records in one store can redo in
   * the record's own write, and do nothing here.
   */
  applyDecision(transaction: TransactionId, decision: Decision, payload: Uint8Array): void
  /** Releases the transaction's locks. This is the last call for it. */
  releaseLocks(transaction: TransactionId): void
}

export interface ParticipantStatus {
  /** Prepared transactions whose decision is unknown. Their locks are held. */
  readonly inDoubt: readonly TransactionId[]
}
