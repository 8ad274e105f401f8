import type { Clock } from '../../platform/base/index.ts'

/** A sync that takes this long is slow: about a hundred times what a local SSD needs. */
const SLOW_SYNC_MS = 100
/** A disk counts as hung while a sync has been pending for this long. A cluster works with syncs of 1 s. */
export const HUNG_SYNC_MS = 5_000

/** The durations of a log's syncs since it was opened, each with its write. */
export interface SyncStatistics {
  readonly count: number
  readonly totalMs: number
  readonly lastMs: number
  /** Number of syncs that took 100 ms or more, including the pending one. */
  readonly slow: number
  /** Number of the latest completed syncs that were all slow. */
  readonly slowInARow: number
  /** Age of the sync that has not returned yet, or 0. */
  readonly pendingMs: number
}

/** Measures the syncs of a log. Without a clock it only counts them. */
export class SyncTimes {
  readonly #clock: Pick<Clock, 'monotonicMs'> | undefined
  readonly #statistics = { count: 0, totalMs: 0, lastMs: 0, slow: 0, slowInARow: 0 }
  #startedMs: number | undefined

  constructor(clock: Pick<Clock, 'monotonicMs'> | undefined) {
    this.#clock = clock
  }

  get statistics(): SyncStatistics {
    const { pendingMs } = this
    return { ...this.#statistics, slow: this.#statistics.slow + Number(pendingMs >= SLOW_SYNC_MS), pendingMs }
  }

  get pendingMs(): number {
    return this.#startedMs === undefined ? 0 : (this.#clock?.monotonicMs() ?? 0) - this.#startedMs
  }

  started(): void {
    this.#startedMs = this.#clock?.monotonicMs() ?? 0
  }

  /** Ends a wait for a new segment. It counts as a sync only if it was slow, because the segment usually exists. */
  rolled(): void {
    if (this.pendingMs >= SLOW_SYNC_MS) this.ended()
    this.#startedMs = undefined
  }

  ended(): void {
    const statistics = this.#statistics
    const tookMs = this.pendingMs
    this.#startedMs = undefined
    const isSlow = tookMs >= SLOW_SYNC_MS
    statistics.count++
    statistics.totalMs += tookMs
    statistics.lastMs = tookMs
    statistics.slow += Number(isSlow)
    statistics.slowInARow = isSlow ? statistics.slowInARow + 1 : 0
  }
}
