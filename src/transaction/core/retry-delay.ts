/** The delay stops growing after this many doublings. */
const DOUBLINGS_MAX = 6

/** Backoff after a failed attempt, counted from 1, in whole ms. `jitter` is a random number in [0, 1). */
export function retryDelayMs(attempt: number, firstMs: number, jitter: number): number {
  const longestMs = firstMs * 2 ** Math.min(attempt - 1, DOUBLINGS_MAX)
  return Math.ceil(longestMs * (1 - jitter / 2))
}
