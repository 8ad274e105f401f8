import type { Copies } from '../copies.ts'
import type { TransferPlan } from './plan.ts'
import type { Waiter } from './waiter.ts'

/** The progress of a transfer, in messages. */
export interface TransferCounts {
  /** Messages that the transfer expects to read. */
  total: number
  /** Messages that count against the plan's limit: the transferred ones, and those whose copy is not confirmed yet. */
  selected: number
  transferred: number
  skipped: number
  requeued: number
}

/** The objects that the parts of a running transfer share, across all the queues that it reads. */
export interface TransferContext {
  readonly plan: TransferPlan
  readonly counts: TransferCounts
  readonly waiter: Waiter
  /** Publishes to the target queues. */
  readonly copies: Copies
  /** Publishes to the tail of the source queue. */
  readonly requeues: Copies
}
