import type { Message, NodeId, RequestId, WriteId } from '../../consensus/index.ts'
import type { CommitMachine, CommitOutput, Enlisted } from '../atomic-commit.ts'
import type { CoordinatorOptions } from '../options.ts'
import type { CoordinatorRecord } from '../records.ts'
import type { TransactionId } from '../transaction-id.ts'

/** Asks the participants of a transaction whether they can commit, decides, and sees to it that all of them hear of it. */
export interface Coordinator<M extends Message>
  extends CommitMachine<CoordinatorInput<M>, CoordinatorOutput<M>, CoordinatorStatus, CoordinatorRecord> {
  clone(): Coordinator<M>
}

export interface CoordinatorStart {
  /** Stays the same when the coordinator starts again, also on another machine with the records of the first. */
  readonly id: NodeId
  /** Everything that coordinators of this id have persisted, in order; empty on the first start. */
  readonly records: readonly CoordinatorRecord[]
  readonly options?: CoordinatorOptions
}

/** A participant as the application names it when it asks for the commit. */
export interface Branch extends Enlisted {
  /** For the participant's host, which votes on it; empty if the host knows what it did for the transaction. */
  readonly work: Uint8Array
}

/** Times are those of a monotonic clock, in milliseconds. */
export type CoordinatorInput<M extends Message> =
  | { readonly type: 'tick'; readonly nowMs: number }
  /** A new transaction, to do work in; answered by `begun`, once the office is on disk, or by `rejected`. */
  | { readonly type: 'begin'; readonly request: RequestId; readonly nowMs: number }
  /** The work is done: commit it, if everybody can. */
  | {
      readonly type: 'commit'
      readonly transaction: TransactionId
      readonly branches: readonly Branch[]
      readonly nowMs: number
    }
  /** The application gives up. Ignored once the decision is made. */
  | { readonly type: 'abort'; readonly transaction: TransactionId }
  /** An operator knows that it will never come back: what it has not acknowledged need not be remembered for it. */
  | { readonly type: 'forget-participant'; readonly node: NodeId }
  | { readonly type: 'written'; readonly id: WriteId }
  /**
   * Only in two-phase commit: a decision was to be written with the commit of a participant, the last agent, and that has
   * surely rolled back.
   */
  | { readonly type: 'rolled-back'; readonly id: WriteId }
  /** A shared store did not take the write, because another coordinator of this id is in office. */
  | { readonly type: 'refused'; readonly id: WriteId }
  | { readonly type: 'message'; readonly from: NodeId; readonly nowMs: number; readonly message: M }

export interface CoordinatorOutput<M extends Message> extends CommitOutput<M, CoordinatorRecord> {
  begun(request: RequestId, transaction: TransactionId): void
  /** Nothing was begun; it may be tried again later. */
  rejected(request: RequestId, reason: string): void
  /** Called once for each transaction that was begun, and after a start for those that it finds committed. */
  outcome(transaction: TransactionId, end: TransactionEnd): void
}

/** How a transaction ended; the same three words as every error's `outcome`. */
export type TransactionEnd =
  | { readonly type: 'committed' }
  | { readonly type: 'aborted'; readonly reason: string }
  | { readonly type: 'unknown'; readonly reason: string }

export interface CoordinatorStatus {
  /** Counts the starts of coordinators of this id. */
  readonly epoch: number
  /** Another coordinator of this id is in office: this one does nothing any more. */
  readonly isSuperseded: boolean
  /** Begun and not decided. */
  readonly undecided: readonly TransactionId[]
  /** Committed, and not acknowledged by everybody. */
  readonly unacknowledged: readonly TransactionId[]
}
