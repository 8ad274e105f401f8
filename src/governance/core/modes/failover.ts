import {
  FAIL,
  type FailedAttempt,
  type NextStep,
  type RetryPolicy,
  type RetrySituation,
} from './call-mode.ts'

/** An attempt waits at least this long before its instance counts as silent, ms. */
export const ATTEMPT_TIMEOUT_MS_MIN = 50
export const RETRIES_DEFAULT = 2
export const RETRIES_MAX = 10

/**
 * The retry rule: again only if it surely did not run, or running twice does no harm. What the method itself
 * answered, an error too, is never asked for again.
 */
export function mayRetry(failed: FailedAttempt, policy: RetryPolicy): boolean {
  return failed.attempt <= policy.retries && (failed.surelyNotRun || policy.idempotent)
}

/**
 * Failover: another attempt within the same deadline, at once if there is an instance that was not tried, else when
 * the refusal says. Never against a push-back that says never, or beyond the budget.
 */
export function failoverStep(
  failed: FailedAttempt,
  policy: RetryPolicy,
  { nowMs, deadlineMs, untried, budget }: RetrySituation,
): NextStep {
  const { pushBackMs = 0 } = failed
  const afterMs = untried && pushBackMs !== Number.POSITIVE_INFINITY ? 0 : pushBackMs
  if (!mayRetry(failed, policy) || nowMs + afterMs >= deadlineMs) return FAIL
  if (budget !== undefined && !budget.takeRetry(nowMs)) return FAIL
  return { type: 'retry', afterMs }
}

/**
 * How long an instance may stay silent before the call looks elsewhere, ms: an equal share of the time left for each
 * attempt left, so that frozen instances cannot eat the whole deadline. A slow instance that shows life keeps the
 * call: declaring a method idempotent must not make it fail sooner.
 */
export function attemptTimeoutMs(remainingMs: number, attempt: number, retries: number): number {
  const attemptsLeft = Math.max(1, retries + 2 - attempt)
  return Math.min(remainingMs, Math.max(ATTEMPT_TIMEOUT_MS_MIN, remainingMs / attemptsLeft))
}
