/** After so many failures in a row the delay does not grow any more. */
const DOUBLINGS_MAX = 6

/** How long to wait after an attempt that failed, counted from 1: twice as long each time, and up to half of it less by chance. */
export function retryDelayMs(attempt: number, firstMs: number, jitter: number): number {
  const longestMs = firstMs * 2 ** Math.min(attempt - 1, DOUBLINGS_MAX)
  return Math.ceil(longestMs * (1 - jitter / 2))
}
