import type { CommitMessage } from '../messages.ts'
import type { TransactionId } from '../transaction-id.ts'
import type { InDoubtState } from './termination.ts'

export type ThreePhaseMessage =
  | CommitMessage
  /** PRECOMMIT, from the coordinator or a backup coordinator: all voted yes. Answered by `state`. */
  | { readonly type: 'precommit'; readonly transaction: TransactionId }
  /** PREABORT, only with quorums: an abort quorum is still possible. Answered by `state`. */
  | { readonly type: 'preabort'; readonly transaction: TransactionId }
  /**
   * STATE-REQ of the termination protocol. Answered by `commit`, `abort`, `state` or `in-charge`. `incarnation` is the
   * receiver's.
   */
  | { readonly type: 'state-request'; readonly transaction: TransactionId; readonly incarnation: number }
  | {
      readonly type: 'state'
      readonly transaction: TransactionId
      readonly state: InDoubtState
      /** True if the participant has restarted since its vote, and may have missed a decision. */
      readonly isRecovered: boolean
      readonly claim: 'durable'
    }
  /** From the coordinator: it is alive and will decide. */
  | { readonly type: 'in-charge'; readonly transaction: TransactionId }
