// The timing of the background tasks that work on fenbu's tables.
import { type BackgroundTask, type TaskReporter, type Timers, withTimeout } from '../platform/base/index.ts'

/** Deadline of a run, in ms. A statement on a connection that has gone silent is abandoned after this time. */
export const RUN_TIMEOUT_MS = 30_000
/** Time that a `close` gives background work on the application's pool before it aborts that work, in ms. */
export const CLOSE_GRACE_MS = 2_000

/** The reporter of a task whose `problem` its owner shows in `problems`, from where `stuckWorkLogger` logs it. */
export const IN_PROBLEM_LIST: TaskReporter = { failed() {}, recovered() {} }

/** Stops a task. The run in flight may first complete, because an abort destroys a connection of the application's pool. */
export async function closeTask(timers: Timers, task: BackgroundTask): Promise<void> {
  await withTimeout(timers, CLOSE_GRACE_MS, task.finish(), () => {})
  await task.stop()
}

/** Delay of the first poll after an event was stored, in ms. It is about the time that a commit takes. */
const FIRST_POLL_MS = 5
/** Poll interval after a poll that followed several events, in ms. */
const SHARED_POLL_MS = 20
/** Poll interval while events keep coming, in ms. Each poll costs two transactions, however few events it finds. */
const BUSY_POLL_MS = 100
const BUSY_EVENTS = 5
/**
 * The same if each transaction takes one round trip, up to one event for each ms. At a higher rate the writers may be limited by
 * the CPU, and the further polls would cost them about a tenth of their throughput.
 */
const CHEAP_POLL_MS = 30

/**
 * The delay between the polls of a relay. Most ORMs do not report a commit, so the delay is short after an event was
 * stored, and then doubles up to `pollMs`.
 */
export class PollDelay {
  /** The delay before the next poll. */
  ms: number
  readonly #pollMs: number
  readonly #isCheap: boolean
  /** Events stored since the last poll. */
  #recentEvents = 0
  /** Several events came before the last poll, so the next one waits for a batch. */
  #isBusy = false

  /** `isCheap`: each transaction of a poll takes one round trip. */
  constructor(pollMs: number, isCheap = false) {
    this.ms = pollMs
    this.#pollMs = pollMs
    this.#isCheap = isCheap
  }

  /** No event was stored lately. */
  get isIdle(): boolean {
    return this.ms === this.#pollMs && this.#recentEvents === 0 && !this.#isBusy
  }

  get hasRecentEvents(): boolean {
    return this.#recentEvents > 0
  }

  /** Counts a stored event. True if a poll should follow within `ms`. */
  stored(): boolean {
    this.#recentEvents++
    if (this.#isBusy) return false
    this.ms = Math.min(FIRST_POLL_MS, this.#pollMs)
    return true
  }

  polled(): void {
    this.#isBusy = this.#recentEvents > 1
    this.ms = Math.min(this.#nextMs(), this.#pollMs)
    this.#recentEvents = 0
  }

  #nextMs(): number {
    if (this.#recentEvents >= BUSY_EVENTS) {
      // The few ms before an early poll are too short to show a rate.
      const isModerate = this.#recentEvents <= Math.max(this.ms, CHEAP_POLL_MS)
      return this.#isCheap && isModerate ? CHEAP_POLL_MS : BUSY_POLL_MS
    }
    if (this.#recentEvents > 1) return SHARED_POLL_MS
    return this.#recentEvents === 1 ? FIRST_POLL_MS : 2 * this.ms
  }
}
