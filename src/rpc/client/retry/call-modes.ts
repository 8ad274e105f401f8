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

/** The input of a call mode after an attempt has failed. */
export interface FailedCall {
  readonly policy: RetryPolicy
  readonly situation: RetrySituation
  /** Number of calls of the service that await a background retry. */
  readonly waiting: number
}

/** For each mode, the step that follows a failed attempt when no parallel attempt is in flight. */
export const CALL_MODE_STEPS: Readonly<
  Record<ServiceMode, (failed: FailedAttempt, call: FailedCall) => NextStep>
> = {
  failover: (failed, { policy, situation }) => failoverStep(failed, policy, situation),
  failfast: failfastStep,
  failsafe: failsafeStep,
  failback: (failed, { policy, waiting }) => failbackStep(failed, policy.idempotent, waiting),
  // All forks start together, so the call fails with the last of them.
  forking: failfastStep,
}
