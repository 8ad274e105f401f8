import { isFenbuError } from '../platform/base/index.ts'
import { DefinedError, declaredOutcome, RemoteError, type RemoteFailure } from './core/index.ts'
import { httpExceptionFailure } from './http-exception.ts'

/**
 * Returns the wire form of a `FenbuError` or an answer of NestJS (see `nestAnswerOf`) that application code has thrown, or
 * undefined for anything else, which must stay hidden. Safe even for values whose getters throw.
 */
export function publicFailureOf(error: unknown): RemoteFailure | undefined {
  try {
    if (!isFenbuError(error)) return httpExceptionFailure(error)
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

function declaredStatusOf(error: Error): number | undefined {
  if (error instanceof DefinedError) return error.definition.httpStatus
  return error instanceof RemoteError ? error.declaredStatus : undefined
}
