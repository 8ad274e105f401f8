/** Returns the first tick of a schedule after a time, in ms since 1970, or Infinity if there is none. */
export type NextTick = (afterMs: number) => number

/** Least time for which a tick without `timeoutMs` may run, in ms. */
export const TICK_MS_MIN = 3_600_000

/** The time limit of an execution that begins at `nowMs`, without `timeoutMs`: until a later tick is due, and at least an hour. */
export function defaultTickLimitMs(next: NextTick, nowMs: number): number {
  return Math.max(TICK_MS_MIN, next(nowMs) - nowMs)
}

/**
 * The latest tick after `afterMs` and up to `nowMs`, if there is one. It bisects the interval, because a frequent schedule may have
 * very many ticks in it.
 */
export function latestTick(next: NextTick, afterMs: number, nowMs: number): number | undefined {
  let latestMs = next(afterMs)
  if (latestMs > nowMs) return undefined

  // No tick lies after `boundMs` and up to `nowMs`.
  let boundMs = nowMs
  while (next(latestMs) <= boundMs) {
    const middleMs = Math.floor((latestMs + boundMs) / 2)
    const tickMs = next(middleMs)
    if (tickMs <= boundMs) latestMs = tickMs
    else boundMs = middleMs
  }
  return latestMs
}
