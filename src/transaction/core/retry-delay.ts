import { backoffMs } from '../../platform/base/index.ts'

/** The delay stops growing after this many doublings. */
const DOUBLINGS_MAX = 6

/** Backoff after a failed attempt, counted from 1, in whole ms. `jitter` is a random number in [0, 1). */
export function retryDelayMs(attempt: number, firstMs: number, jitter: number): number {
  return Math.ceil(backoffMs(firstMs, firstMs * 2 ** DOUBLINGS_MAX, attempt - 1, jitter))
}
