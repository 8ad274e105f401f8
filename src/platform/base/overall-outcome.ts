import { FenbuError, isFenbuError } from './error.ts'

/** An error class whose instances keep their class and data when their outcome is corrected. */
interface CopyableError {
  withUnknownOutcome?(message: string, cause: unknown): FenbuError
}

/** True for an error which says that its operation had no effect. */
export function isNotExecuted(error: unknown): error is FenbuError {
  return isFenbuError(error) && error.outcome === 'not-executed'
}

/**
 * Returns the error of a call that consists of several attempts. The last error describes one attempt only, so
 * `not-executed` becomes `unknown` if any attempt may have run. The code stays. The error is copied, because other calls
 * may share it.
 */
export function withOverallOutcome(error: unknown, mayHaveRun: boolean, cause: unknown = error): unknown {
  if (!mayHaveRun || !isNotExecuted(error)) return error

  const message = `${error.message} (the call may have run before this error)`
  const copy = (error as CopyableError).withUnknownOutcome?.(message, cause)
  return copy ?? new FenbuError(error.code, 'unknown', message, { cause })
}
