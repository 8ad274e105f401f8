import { STATUS_CODES } from 'node:http'
import { type FenbuError, isFenbuError, propertyOf, RestoredError } from '../platform/base/index.ts'
import { isOwnCode } from '../platform/base/internal.ts'
import { clientErrorOf } from '../platform/frameworks/index.ts'
import { DefinedError, type RemoteFailure } from './core/index.ts'
import { logFailure, newFailureId } from './failure-log.ts'
import { type ErrorResponse, failureResponse, isOutage, statusOf } from './http/index.ts'
import { pushBackDetails } from './policy/push-back.ts'
import { hiddenFailureOf, publicFailureOf } from './public-failure.ts'

/**
 * Refusals that concern the gateway's own credentials or deployment. As 401 or 404 they would log a user out, or deny
 * that a resource exists.
 */
const GATEWAY_FAULTS: readonly string[] = ['RPC_UNAUTHENTICATED', 'RPC_NO_SUCH_SERVICE', 'RPC_NO_SUCH_METHOD']

/**
 * Returns the status, the headers and the public JSON body for any thrown value, as the HTTP endpoint sends them. An error
 * whose message is not meant for callers is logged, and the body has an id in place of that message. The body's `outcome`
 * describes the whole request, so it is `not-executed` only if the route has declared that. Never throws.
 *
 * ```ts
 * import { defineError, toResponse } from 'fenbu/rpc'
 *
 * const NoOrder = defineError('SHOP_NO_ORDER', { httpStatus: 404 })
 * const { body, ...init } = toResponse(NoOrder('there is no order 7'))
 * console.log(new Response(body, init).status)
 * ```
 */
export function toResponse(error: unknown): ErrorResponse {
  try {
    return isFenbuError(error) ? failureResponse(fenbuFailureOf(error)) : foreignResponse(error)
  } catch {
    // A getter of the error has thrown.
    return failureResponse(loggedFailureOf(error))
  }
}

function fenbuFailureOf(error: FenbuError): RemoteFailure {
  const isApplications = error instanceof DefinedError || !isOwnCode(error.code)
  if (!isApplications && GATEWAY_FAULTS.includes(error.code))
    return { ...loggedFailureOf(error), httpStatus: 502 }

  const visible = publicFailureOf(error)
  const failure = visible ?? loggedFailureOf(error)
  const details = visible && (visible.details ?? localDetailsOf(error))
  // A request has had an effect if one of its operations had, unless the route has declared otherwise.
  const outcome = failure.outcome === 'unknown' && error.outcome === 'executed' ? 'executed' : failure.outcome

  // The status describes the failed operation, so a business refusal of a provider is 409 here too, and a missing provider 503.
  const isRefusal =
    (isApplications || isOutage(error.code)) && error.outcome === 'not-executed' && outcome !== 'executed'
  const httpStatus =
    failure.httpStatus ?? statusOf(failure.code, isRefusal ? 'not-executed' : outcome, details)
  return { ...failure, outcome, details, httpStatus }
}

/** Returns the data of a workflow's stored error, or the retry-after period of a rejection. */
function localDetailsOf(error: FenbuError): unknown {
  return error instanceof RestoredError ? propertyOf(error, 'data') : pushBackDetails(error)
}

function foreignResponse(error: unknown): ErrorResponse {
  const ofNest = publicFailureOf(error)
  if (ofNest !== undefined) return failureResponse(ofNest)

  const refusal = clientErrorOf(error)
  if (refusal === undefined) return failureResponse(loggedFailureOf(error))

  const { status, headers } = refusal
  const message = refusal.message || (STATUS_CODES[status] ?? '')
  const details = { status, response: message }
  const response = failureResponse({ code: 'RPC_HTTP_EXCEPTION', outcome: 'unknown', message, details })
  return { ...response, headers: { ...response.headers, ...headers } }
}

function loggedFailureOf(error: unknown): RemoteFailure {
  const id = newFailureId()
  logFailure('an HTTP request', { id, error })
  return hiddenFailureOf(error, `the request failed; the error is in the server's log, under id ${id}`)
}
