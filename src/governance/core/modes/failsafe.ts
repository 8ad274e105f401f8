import { IGNORE, type NextStep } from './call-mode.ts'

/**
 * Failsafe, for calls such as audit logs: a failure is counted and ignored, and the caller gets an empty result.
 *
 * This mode is frozen: it keeps working and wrong results are corrected, but it gets no new cases or options.
 */
export function failsafeStep(): NextStep {
  return IGNORE
}
