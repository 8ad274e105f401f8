import type { Backlog } from '../backlog/backlog.ts'
import type { Queue } from './queue.ts'

/** A queue's view of a consumer. */
export interface Consumer {
  /** Ready consumers with a higher priority are served first. */
  readonly priority: number
  /** True if the queue may have no other consumer. */
  readonly isExclusive: boolean
  /** True if its prefetch and write buffer allow another delivery. */
  readonly isReady: boolean
  /** Sends the message that `backlog` has peeked. */
  deliver(queue: Queue, level: number, backlog: Backlog): void
  /** Called when the queue is deleted. */
  queueDeleted(): void
}
