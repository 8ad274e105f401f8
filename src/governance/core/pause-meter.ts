import { OWN_PAUSE_MS } from './short-timeouts.ts'

/**
 * Adds up the pauses of this process, such as a blocked event loop or a frozen container. A pause lengthens every call
 * in flight, and is no evidence about the callee. The owner runs a frequent timer while it has calls in flight, and
 * the time by which that timer is overdue counts as a pause if it exceeds `OWN_PAUSE_MS`. Time is an input.
 */
export class PauseMeter {
  #dueMs = Number.POSITIVE_INFINITY
  #pausedMs = 0

  /** Records the time at which the timer is due next, which is infinite if it has stopped. */
  expect(nowMs: number, dueMs: number): void {
    this.pausedMs(nowMs)
    this.#dueMs = dueMs
  }

  /** Returns the sum of all pauses, in ms. It includes one that has just ended, because responses are read before timers run. */
  pausedMs(nowMs: number): number {
    if (nowMs - this.#dueMs > OWN_PAUSE_MS) {
      this.#pausedMs += nowMs - this.#dueMs
      this.#dueMs = nowMs
    }
    return this.#pausedMs
  }
}
