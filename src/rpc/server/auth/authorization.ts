import { describeError, type FenbuError, isFenbuError } from '../../../platform/base/index.ts'
import { warn } from '../../../platform/telemetry/index.ts'
import { type Metadata, rpcError } from '../../core/index.ts'
import { isThenable } from '../call/thenable.ts'

/** The description of a call that is available before its arguments are decoded. */
export interface CallHead {
  /** The authenticated identity of the caller. Undefined if the server does not authenticate. */
  readonly principal: string | undefined
  /** Address of the caller, `host:port`. */
  readonly peer: string
  readonly service: string
  readonly method: string
  readonly group: string
  readonly version: string
  readonly metadata: Metadata
}

/**
 * Decides whether a call is allowed. It must be synchronous, and runs for every call before the arguments are decoded.
 * Any result other than true rejects the call. The message of a thrown `FenbuError` is sent to the caller.
 */
export type Authorize = (call: CallHead) => boolean

/** Throws `RPC_UNAUTHORIZED` unless the hook allows the call. */
export function checkAuthorized(authorize: Authorize, call: CallHead): void {
  let answer: unknown
  try {
    answer = authorize(call)
  } catch (error) {
    throw unauthorized(call, reasonOf(error), error)
  }
  if (answer === true) return
  // A promise never allows the call, but its rejection must not crash the process.
  if (looksLikePromise(answer)) Promise.resolve(answer).catch((error: unknown) => reasonOf(error))
  throw unauthorized(call, '', undefined)
}

function looksLikePromise(answer: unknown): answer is PromiseLike<unknown> {
  try {
    return isThenable(answer)
  } catch {
    return false
  }
}

function unauthorized(call: CallHead, reason: string, cause: unknown): FenbuError {
  const who = call.principal === undefined ? 'an anonymous caller' : JSON.stringify(call.principal)
  return rpcError('RPC_UNAUTHORIZED', `${who} may not call ${call.service}.${call.method}${reason}`, {
    cause,
  })
}

function reasonOf(error: unknown): string {
  if (isFenbuError(error)) return `: ${error.message}`
  warn(`authorize failed: ${describeError(error)}`, { type: 'FenbuAuthorizationFailure' })
  return ''
}
