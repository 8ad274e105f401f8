import type { Clock } from '../base/index.ts'

/** A sync that takes this long is slow: about a hundred times what a local SSD needs. */
const SLOW_SYNC_MS = 100

/** The durations of a log's syncs since it was opened, each with its write. */
export interface SyncStatistics {
  readonly count: number
  readonly totalMs: number
  readonly lastMs: number
  /** Number of syncs that took 100 ms or more, and how many of the latest ones did. */
  readonly slow: number
  readonly slowInARow: number
}

/** Measures the syncs of a log. Without a clock it only counts them. */
export class SyncTimes {
  readonly #clock: Pick<Clock, 'monotonicMs'> | undefined
  readonly #statistics = { count: 0, totalMs: 0, lastMs: 0, slow: 0, slowInARow: 0 }
  #startedMs = 0

  constructor(clock: Pick<Clock, 'monotonicMs'> | undefined) {
    this.#clock = clock
  }

  get statistics(): SyncStatistics {
    return { ...this.#statistics }
  }

  started(): void {
    this.#startedMs = this.#clock?.monotonicMs() ?? 0
  }

  ended(): void {
    const statistics = this.#statistics
    const tookMs = (this.#clock?.monotonicMs() ?? 0) - this.#startedMs
    const isSlow = tookMs >= SLOW_SYNC_MS
    statistics.count++
    statistics.totalMs += tookMs
    statistics.lastMs = tookMs
    statistics.slow += Number(isSlow)
    statistics.slowInARow = isSlow ? statistics.slowInARow + 1 : 0
  }
}
