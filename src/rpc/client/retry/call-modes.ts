import {
  type FailedAttempt,
  failbackStep,
  failfastStep,
  failoverStep,
  failsafeStep,
  type NextStep,
  type RetryPolicy,
  type RetrySituation,
} from '../../../governance/internal.ts'
import type { ServiceMode } from '../policy-options.ts'

/** A call whose last attempt failed, as modes look at it. */
export interface FailedCall {
  readonly policy: RetryPolicy
  readonly situation: RetrySituation
  /** Calls of the service that wait to be made again in the background. */
  readonly waiting: number
}

/** What follows when an attempt failed and none is under way beside it. */
export const CALL_MODE_STEPS: Readonly<
  Record<ServiceMode, (failed: FailedAttempt, call: FailedCall) => NextStep>
> = {
  failover: (failed, { policy, situation }) => failoverStep(failed, policy, situation),
  failfast: failfastStep,
  failsafe: failsafeStep,
  failback: (failed, { policy, waiting }) => failbackStep(failed, policy.idempotent, waiting),
  // All forks began at once: when the last of them fails nobody is left.
  forking: failfastStep,
}
