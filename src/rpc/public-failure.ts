import { isFenbuError, propertyOf, RestoredError } from '../platform/base/index.ts'
import { isOwnCode, isPublicError } from '../platform/base/internal.ts'
import { DefinedError, declaredOutcome, RemoteError, type RemoteFailure } from './core/index.ts'
import { httpExceptionFailure } from './http-exception.ts'

/**
 * Returns the wire form of a public `FenbuError` (see `isPublicError`) or an answer of NestJS (see `nestAnswerOf`) that
 * application code has thrown. Returns undefined for anything else, whose text must stay in this process. Safe even for
 * values whose getters throw.
 */
export function publicFailureOf(error: unknown): RemoteFailure | undefined {
  try {
    if (!isFenbuError(error)) return httpExceptionFailure(error)
    if (!isPublicError(error)) return undefined

    const details =
      error instanceof DefinedError ? error.data : 'details' in error ? error.details : undefined
    const httpStatus = declaredStatusOf(error)
    return {
      code: error.code,
      outcome: declaredOutcome(error),
      message: String(error.message),
      details,
      ...(httpStatus && { httpStatus }),
    }
  } catch {
    return undefined
  }
}

/**
 * Returns the wire form of an error that is not public, with `message` in place of its own. One of fenbu's keeps its code and
 * its declared outcome, because callers decide by them. Any other error gets `code`. Never throws.
 */
export function hiddenFailureOf(error: unknown, message: string, code = 'RPC_INTERNAL'): RemoteFailure {
  const own = propertyOf(error, 'code')
  if (isFenbuError(error) && typeof own === 'string' && isOwnCode(own))
    return { code: own, outcome: declaredOutcome(error), message, details: undefined }
  return { code, outcome: 'unknown', message, details: undefined }
}

function declaredStatusOf(error: Error): number | undefined {
  if (error instanceof DefinedError) return error.definition.httpStatus
  if (error instanceof RestoredError) return error.httpStatus
  return error instanceof RemoteError ? error.declaredStatus : undefined
}
