import type { Clock } from '../../platform/base/index.ts'

/**
 * The database's clock. Each poll and each read of a run returns its time, and this process's monotonic clock measures the time
 * since then. So the wall clocks of workers never matter, and a write needs no further round trip.
 */
export class DatabaseClock {
  /** True once this process has started a delayed run. */
  hasDelayedRuns = false
  /** For `fenbu/testing`: the latest result of `nowMs`. A correction of the offset can leave the clock a millisecond before it. */
  latestMs: number = Number.NEGATIVE_INFINITY
  readonly #clock: Pick<Clock, 'monotonicMs'>
  /** The database's time minus the monotonic time. */
  #offsetMs = Number.NEGATIVE_INFINITY
  #skippedMs = 0
  #leadMs = 0
  #pausedAtMs: number | undefined
  /** A correction of the offset must not undo a part of the time that a test has skipped. */
  #resumedAtMs = Number.NEGATIVE_INFINITY

  constructor(clock: Pick<Clock, 'monotonicMs'>) {
    this.#clock = clock
  }

  /**
   * For `fenbu/testing`: the most by which this clock has been ahead of the database's. A new run adds it to its `seq`, so that it follows
   * the delayed runs that have become due in the skipped time. Without those, the starts of all processes keep the database's order.
   */
  get leadMs(): number {
    return this.hasDelayedRuns ? this.#leadMs : 0
  }

  nowMs(): number {
    const nowMs = this.#pausedAtMs ?? Math.max(this.#runningMs(), this.#resumedAtMs)
    this.latestMs = Math.max(this.latestMs, nowMs)
    return nowMs
  }

  /** Takes the time that a statement has returned, and returns it as `nowMs` would have. `sentMs` is monotonic. */
  observe(databaseMs: number, sentMs: number): number {
    // The database has read its clock between the request and the reply. The offset moves only as far as that demands, so a
    // slow reply does not disturb it, and a step of the clock is followed.
    const leastMs = databaseMs - this.#clock.monotonicMs()
    const mostMs = databaseMs - sentMs
    this.#offsetMs = Math.min(mostMs, Math.max(leastMs, this.#offsetMs))
    return this.#pausedAtMs ?? databaseMs + this.#skippedMs
  }

  /** For `fenbu/testing`: sets the time, which then stands still until `resume`. */
  pauseAt(timeMs: number): void {
    this.#pausedAtMs = timeMs
    this.#leadMs = Math.max(this.#leadMs, timeMs - this.#runningMs() + this.#skippedMs)
  }

  resume(): void {
    const pausedAtMs = this.nowMs()
    this.#pausedAtMs = undefined
    this.#skippedMs += pausedAtMs - this.#runningMs()
    this.#resumedAtMs = pausedAtMs
  }

  #runningMs(): number {
    return Math.round(this.#clock.monotonicMs() + this.#offsetMs) + this.#skippedMs
  }
}
