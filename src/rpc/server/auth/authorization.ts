import { type FenbuError, isFenbuError, shownError } from '../../../base/index.ts'
import { type Metadata, rpcError } from '../../core/index.ts'
import { isThenable } from '../call/thenable.ts'

/** What is known of a call before its arguments are decoded. */
export interface CallHead {
  /** Whom the connection is authenticated as; undefined where nobody asked. */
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
 * Whether a call may be made. It answers at once: it runs for every call, before the arguments are decoded. Anything
 * but true refuses the call; the message of a `FenbuError` that it throws is told to the caller.
 */
export type Authorize = (call: CallHead) => boolean

/** Throws `RPC_UNAUTHORIZED` unless the call may be made. */
export function checkAuthorized(authorize: Authorize, call: CallHead): void {
  let answer: unknown
  try {
    answer = authorize(call)
  } catch (error) {
    throw unauthorized(call, reasonOf(error), error)
  }
  if (answer === true) return
  // Too late to count, but not to bring the process down.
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
  const who = call.principal === undefined ? 'a caller without a name' : JSON.stringify(call.principal)
  return rpcError('RPC_UNAUTHORIZED', `${who} may not call ${call.service}.${call.method}${reason}`, {
    cause,
  })
}

function reasonOf(error: unknown): string {
  if (isFenbuError(error)) return `: ${error.message}`
  process.emitWarning(`authorize failed: ${shownError(error)}`, { type: 'FenbuAuthorizationFailure' })
  return ''
}
