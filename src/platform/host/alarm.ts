import type { Clock, Timer, Timers } from '../base/index.ts'

/** A single timer for the earliest of several deadlines. */
export class Alarm {
  readonly #clock: Clock
  readonly #timers: Timers
  readonly #ring: () => void
  #timer: Timer | undefined
  #dueMs = Number.POSITIVE_INFINITY

  /** `ring` is called once for each deadline. Deadlines are monotonic times of `clock`. */
  constructor(clock: Clock, timers: Timers, ring: () => void) {
    this.#clock = clock
    this.#timers = timers
    this.#ring = ring
  }

  /** Replaces the deadline. Infinity disables the alarm. */
  setAt(dueMs: number): void {
    const nowMs = this.#clock.monotonicMs()
    // A due timer waits for pending input. If that input replaced it each time, the alarm would never ring.
    if (this.#dueMs <= nowMs && dueMs <= nowMs) return
    this.#timer?.cancel()
    this.#timer = undefined
    this.#dueMs = dueMs
    if (dueMs === Number.POSITIVE_INFINITY) return
    const delayMs = Math.max(0, Math.ceil(dueMs - nowMs))
    this.#timer = this.#timers.after(delayMs, () => {
      this.#dueMs = Number.POSITIVE_INFINITY
      this.#ring()
    })
  }

  /** Sets the deadline, unless the current one is earlier. */
  setBy(dueMs: number): void {
    if (dueMs < this.#dueMs) this.setAt(dueMs)
  }
}
