import { errorMessage, type FenbuError } from '../../../platform/base/index.ts'
import { isPublicError } from '../../../platform/base/internal.ts'
import { UserHook } from '../../../platform/telemetry/index.ts'
import { type Metadata, rpcError } from '../../core/index.ts'

const AUTHORIZE = new UserHook('authorize', 'FenbuAuthorizationFailure')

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
 * Any result other than true rejects the call. If it throws a `FenbuError` with a code of your own, the caller gets its message.
 */
export type Authorize = (call: CallHead) => boolean

/** Throws `RPC_UNAUTHORIZED` unless the hook allows the call. */
export function checkAuthorized(authorize: Authorize, call: CallHead): void {
  let answer: unknown
  try {
    answer = AUTHORIZE.value(authorize, authorize(call))
  } catch (error) {
    throw unauthorized(call, reasonOf(error), error)
  }
  if (answer === true) return
  throw unauthorized(call, '', undefined)
}

function unauthorized(call: CallHead, reason: string, cause: unknown): FenbuError {
  const who = call.principal === undefined ? 'an anonymous caller' : JSON.stringify(call.principal)
  return rpcError('RPC_UNAUTHORIZED', `${who} may not call ${call.service}.${call.method}${reason}`, {
    cause,
  })
}

function reasonOf(error: unknown): string {
  if (isPublicError(error)) return `: ${errorMessage(error)}`
  AUTHORIZE.report(error)
  return ''
}
