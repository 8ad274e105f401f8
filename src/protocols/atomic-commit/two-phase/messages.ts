import type { CommitMessage } from '../messages.ts'
import type { TransactionId } from '../transaction-id.ts'

export type TwoPhaseMessage =
  | CommitMessage
  /**
   * An in-doubt participant asks the coordinator and the other participants for the decision. Answered by `commit` or
   * `abort`, or not at all if the receiver does not know. `incarnation` is the receiver's.
   */
  | { readonly type: 'inquire'; readonly transaction: TransactionId; readonly incarnation: number }
