import { type FailedAttempt, IGNORE, type NextStep } from './call-mode.ts'

/** Delay between background retries, in ms. */
export const FAILBACK_DELAY_MS = 5_000
export const FAILBACK_RETRIES = 3
/** Limit of calls per service that wait for a background retry; further ones are dropped. */
export const FAILBACK_WAITING_MAX = 1_000

/**
 * Failback, for notifications: the caller gets an empty result, and the call is retried in the background if it
 * certainly did not run or is idempotent. Pending retries are lost when the process exits.
 *
 * This mode is frozen: it keeps working and wrong results are corrected, but it gets no new cases or options.
 */
export function failbackStep(failed: FailedAttempt, idempotent: boolean, waiting: number): NextStep {
  const again = failed.attempt <= FAILBACK_RETRIES && (failed.surelyNotRun || idempotent)
  if (!again || waiting >= FAILBACK_WAITING_MAX || failed.pushBackMs === Number.POSITIVE_INFINITY)
    return IGNORE
  return { type: 'later', afterMs: Math.max(FAILBACK_DELAY_MS, failed.pushBackMs ?? 0) }
}
