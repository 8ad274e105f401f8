import type { NodeId } from '../consensus/index.ts'
import type { Enlisted } from './commit-types.ts'
import type { TransactionId } from './transaction-id.ts'

/** The coordinator's log records. A transaction without a record is presumed aborted. */
export type CoordinatorRecord =
  /** A coordinator has started with this epoch, which fences all lower ones. */
  | { readonly type: 'epoch'; readonly epoch: number }
  /** 3PC: all participants voted yes, and PRECOMMIT may be sent. */
  | {
      readonly type: 'precommit'
      readonly transaction: TransactionId
      readonly participants: readonly NodeId[]
    }
  /** The commit decision, with the participants that must receive it. */
  | { readonly type: 'commit'; readonly transaction: TransactionId; readonly participants: readonly NodeId[] }
  /** All participants have acknowledged the decision. */
  | { readonly type: 'end'; readonly transaction: TransactionId }

/** A participant's log records. */
export type ParticipantRecord =
  /** The participant voted yes, and can both commit and abort. */
  | {
      readonly type: 'prepared'
      readonly transaction: TransactionId
      readonly participants: readonly Enlisted[]
      readonly undo: Uint8Array
      readonly redo: Uint8Array
    }
  /** 3PC: the state that the participant reports from now on. */
  | { readonly type: 'precommitted'; readonly transaction: TransactionId }
  | { readonly type: 'preaborted'; readonly transaction: TransactionId }
  | { readonly type: 'committed'; readonly transaction: TransactionId }
  /** Written only by a participant that decided the abort itself. */
  | { readonly type: 'aborted'; readonly transaction: TransactionId }
  /** The decision has been applied. */
  | { readonly type: 'ended'; readonly transaction: TransactionId }
