import type { Clock } from '../../platform/base/index.ts'

/**
 * Returns a function that reads the wall clock, and adds the time for which that clock has stood still. Users' tests freeze
 * `Date`, and a retry or a delayed message would then never become due. A clock that runs is read unchanged.
 */
export function advancingWallClock(clock: Clock): () => number {
  let lastMs = clock.wallMs()
  let sinceMs = clock.monotonicMs()

  return () => {
    const [wallMs, nowMs] = [clock.wallMs(), clock.monotonicMs()]
    if (wallMs !== lastMs) [lastMs, sinceMs] = [wallMs, nowMs]
    return wallMs + Math.floor(nowMs - sinceMs)
  }
}
