import type { Enlisted } from './commit-types.ts'
import type { TransactionId } from './transaction-id.ts'

/**
 * Messages common to 2PC and 3PC. One with a `claim` is sent only after its log record is durable. ABORT needs no
 * record (presumed abort).
 */
export type CommitMessage =
  /** PREPARE: asks a participant for its vote. */
  | {
      readonly type: 'prepare'
      readonly transaction: TransactionId
      /**
       * All participants, for cooperative termination. A sole participant commits at once if it can (one-phase commit).
       */
      readonly participants: readonly Enlisted[]
      /** The coordinator no longer needs votes on transactions with lower numbers. */
      readonly openFrom: number
      readonly work: Uint8Array
    }
  /** The votes. After `yes` the participant is prepared and must wait for the decision. */
  | { readonly type: 'yes'; readonly transaction: TransactionId; readonly claim: 'durable' }
  | { readonly type: 'no'; readonly transaction: TransactionId }
  | { readonly type: 'read-only'; readonly transaction: TransactionId }
  /** A negative vote: the participant restarted after doing the work and has no prepared record. */
  | { readonly type: 'forgotten'; readonly transaction: TransactionId }
  | { readonly type: 'commit'; readonly transaction: TransactionId; readonly claim: 'durable' }
  | { readonly type: 'abort'; readonly transaction: TransactionId }
  /** ACK: the commit is durable on this participant, so the coordinator need not keep the decision for it. */
  | { readonly type: 'acknowledge'; readonly transaction: TransactionId; readonly claim: 'durable' }
