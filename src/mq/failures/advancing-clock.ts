import type { Clock } from '../../platform/base/index.ts'

/** The latest reading of each clock, and the monotonic time at which it first had that value. */
const readings = new WeakMap<Clock, { readonly wallMs: number; readonly sinceMs: number }>()

/**
 * Reads the wall clock, and adds the time for which it has stood still. Users' tests freeze `Date`, and a retry or a delayed
 * message would then never become due. A clock that runs is read unchanged.
 */
export function advancingWallMs(clock: Clock): number {
  const [wallMs, nowMs] = [clock.wallMs(), clock.monotonicMs()]
  const last = readings.get(clock)
  if (last?.wallMs === wallMs) return wallMs + Math.floor(nowMs - last.sinceMs)

  readings.set(clock, { wallMs, sinceMs: nowMs })
  return wallMs
}
