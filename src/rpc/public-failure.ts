import { isFenbuError } from '../base/index.ts'
import { DefinedError, declaredOutcome, type RemoteFailure } from './core/index.ts'

/**
 * What the other side is told of an error that somebody's code threw. Undefined if it is not for others; one may throw
 * anything, also what throws when it is looked at.
 */
export function publicFailureOf(error: unknown): RemoteFailure | undefined {
  try {
    if (!isFenbuError(error)) return undefined
    const details =
      error instanceof DefinedError ? error.data : 'details' in error ? error.details : undefined
    return { code: error.code, outcome: declaredOutcome(error), message: String(error.message), details }
  } catch {
    return undefined
  }
}
