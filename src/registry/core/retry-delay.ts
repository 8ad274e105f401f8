import { backoffMs } from '../../base/index.ts'

/** Initial and longest backoff between attempts to reach a registry, in ms. */
const RETRY_DELAY_MS_MIN = 50
const RETRY_DELAY_MS_MAX = 5_000

/** Exponential backoff with jitter; `attempt` starts at 0. */
export function retryDelayMs(attempt: number, randomUint32: number): number {
  return backoffMs(RETRY_DELAY_MS_MIN, RETRY_DELAY_MS_MAX, attempt, randomUint32 / 2 ** 32)
}
