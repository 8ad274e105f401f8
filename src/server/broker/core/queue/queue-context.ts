import type { PageMemory } from '../backlog/page-memory.ts'
import type { Queue } from './queue.ts'

/** Reasons for removing a message from a queue. The numbers are stored in the log. */
export const REMOVAL = {
  acknowledged: 1,
  rejected: 2,
  expired: 3,
  overflow: 4,
  deliveryLimit: 5,
  purged: 6,
} as const

export type Removal = keyof typeof REMOVAL

/** The services that a queue needs from its broker. */
export interface QueueContext {
  readonly memory: PageMemory
  /** Wall-clock time of the current tick. */
  readonly nowMs: number
  /** The time by which a test has advanced the expiry and the delays of messages, in ms. Their times include it. */
  readonly skippedMs: number
  /** Schedules `dispatch` for the next tick. */
  wake(queue: Queue): void
  /** Schedules `onTimer` at or shortly after `ms`, replacing the previous timer. Infinity cancels it. */
  setTimer(queue: Queue, ms: number): void
  /** Logs that messages of a logged queue are settled. */
  logSettled(queue: Queue, level: number, first: number, count: number, why: Removal): void
  /** Logs the delivery count of a requeued message. */
  logRequeued(queue: Queue, level: number, sequence: number, times: number): void
  /** Publishes the message at `start` to the queue's dead-letter exchange. */
  deadLetter(queue: Queue, why: Removal, bytes: Uint8Array, start: number): void
  /** Routes a message whose delay has passed through the exchange that `store` belongs to. */
  releaseDelayed(store: Queue, message: Uint8Array): void
  /** True if this tick has reached its limit of dead letters, so that further ones must wait. */
  readonly isAtDeadLetterLimit: boolean
  /** Deletes an auto-delete queue without consumers, or an expired queue. */
  abandoned(queue: Queue): void
}
