import { FAIL, type NextStep } from './call-mode.ts'

/** Failfast: one attempt, for calls that must not be retried or that the caller retries itself. */
export function failfastStep(): NextStep {
  return FAIL
}
