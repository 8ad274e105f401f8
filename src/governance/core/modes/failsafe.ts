import { IGNORE, type NextStep } from './call-mode.ts'

/** Failsafe, for calls such as audit logs: a failure is counted and ignored, and the caller gets an empty result. */
export function failsafeStep(): NextStep {
  return IGNORE
}
