import type { Message, NodeId, RequestId, WriteId } from '../../consensus/index.ts'
import type { CommitMachine, CommitOutput, Enlisted } from '../commit-types.ts'
import type { CoordinatorOptions } from '../options.ts'
import type { CoordinatorRecord } from '../records.ts'
import type { TransactionId } from '../transaction-id.ts'

/** The coordinator: sends PREPARE, collects the votes, decides, and delivers the decision to every participant. */
export interface Coordinator<M extends Message>
  extends CommitMachine<CoordinatorInput<M>, CoordinatorOutput<M>, CoordinatorStatus, CoordinatorRecord> {
  clone(): Coordinator<M>
}

export interface CoordinatorStart {
  /** The coordinator id. It stays the same across restarts, and when another machine takes over the log. */
  readonly id: NodeId
  /** All records persisted under this id, in order; empty on the first start. */
  readonly records: readonly CoordinatorRecord[]
  readonly options?: CoordinatorOptions
}

/** A participant and its work, as listed in a commit request. */
export interface Branch extends Enlisted {
  /** Passed to the participant's host in PREPARE; empty if the host already has the work. */
  readonly work: Uint8Array
}

/** Times are those of a monotonic clock, in milliseconds. */
export type CoordinatorInput<M extends Message> =
  | { readonly type: 'tick'; readonly nowMs: number }
  /** Begins a transaction. Answered by `begun` once the epoch is durable, or by `rejected`. */
  | { readonly type: 'begin'; readonly request: RequestId; readonly nowMs: number }
  /** Starts the commit protocol. */
  | {
      readonly type: 'commit'
      readonly transaction: TransactionId
      readonly branches: readonly Branch[]
      readonly nowMs: number
    }
  /** Aborts at the application's request, unless it gives another `reason`. Ignored after the decision. */
  | { readonly type: 'abort'; readonly transaction: TransactionId; readonly reason?: string | undefined }
  /** An operator declares a participant permanently gone, so its acknowledgements are no longer awaited. */
  | { readonly type: 'forget-participant'; readonly node: NodeId }
  | { readonly type: 'written'; readonly id: WriteId }
  /** 2PC only: the decision was to be written in the last agent's transaction, which has definitely rolled back. */
  | { readonly type: 'rolled-back'; readonly id: WriteId }
  /** A shared log rejected the write, because a coordinator with a higher epoch has taken over this id. */
  | { readonly type: 'refused'; readonly id: WriteId }
  | { readonly type: 'message'; readonly from: NodeId; readonly nowMs: number; readonly message: M }

export interface CoordinatorOutput<M extends Message> extends CommitOutput<M, CoordinatorRecord> {
  begun(request: RequestId, transaction: TransactionId): void
  /** No transaction was begun; the request may be retried. */
  rejected(request: RequestId, reason: string): void
  /** Called once for each transaction begun, and after a restart for each one recovered as committed. */
  outcome(transaction: TransactionId, end: TransactionEnd): void
}

/** Outcome of a transaction. The three cases correspond to the `outcome` of errors. */
export type TransactionEnd =
  | { readonly type: 'committed' }
  | { readonly type: 'aborted'; readonly reason: string }
  | { readonly type: 'unknown'; readonly reason: string }

export interface CoordinatorStatus {
  /** Incremented at each start of a coordinator with this id. */
  readonly epoch: number
  /** True once a coordinator with a higher epoch has fenced this one, which then ignores all inputs. */
  readonly isSuperseded: boolean
  /** Begun and not decided. */
  readonly undecided: readonly TransactionId[]
  /** Committed, but not acknowledged by every participant. */
  readonly unacknowledged: readonly TransactionId[]
}
