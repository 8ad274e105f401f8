import {
  FAIL,
  type FailedAttempt,
  type NextStep,
  type RetryPolicy,
  type RetrySituation,
} from './call-mode.ts'

/** Smallest per-attempt timeout for an unresponsive instance, in ms. */
export const ATTEMPT_TIMEOUT_MS_MIN = 50
export const RETRIES_DEFAULT = 2
export const RETRIES_MAX = 10

/**
 * The retry rule: retry only if the attempt certainly did not run, or the method is idempotent. A result of the method
 * itself, even an error, is never retried.
 */
export function mayRetry(failed: FailedAttempt, policy: RetryPolicy): boolean {
  return failed.attempt <= policy.retries && (failed.surelyNotRun || policy.idempotent)
}

/**
 * Failover: retries within the same deadline, at once on an untried instance, or else after the server's retry-after.
 * It respects the retry budget and a push-back that forbids retries.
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
 * Time for which an instance may be unresponsive before the call fails over, in ms. The remaining time is divided among
 * the remaining attempts, so that a frozen instance cannot use up the deadline. A slow instance that answers heartbeats
 * keeps the call: declaring a method idempotent must not make it fail sooner.
 */
export function attemptTimeoutMs(remainingMs: number, attempt: number, retries: number): number {
  const attemptsLeft = Math.max(1, retries + 2 - attempt)
  return Math.min(remainingMs, Math.max(ATTEMPT_TIMEOUT_MS_MIN, remainingMs / attemptsLeft))
}
