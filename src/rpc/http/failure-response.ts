import { pushBackMs } from '../../governance/internal.ts'
import type { RemoteFailure } from '../core/index.ts'
import { jsonFailure, jsonHeaders } from './json.ts'
import { statusOf } from './statuses.ts'

/** Default `Retry-After` of a 503 response, such as while draining, in ms. */
const RETRY_AFTER_MS = 1_000

/** The HTTP response for an error. It can be passed as the options of `new Response`. */
export interface ErrorResponse {
  /** From 400 to 599. */
  readonly status: number
  /** By lower-case name: `content-type`, and others such as `retry-after` where they apply. */
  readonly headers: Record<string, string>
  /** The JSON text of `{ code, message, outcome, details? }`. */
  readonly body: string
}

/** Builds the response for an error in its wire form, for the HTTP endpoint and for `toResponse`. */
export function failureResponse(failure: RemoteFailure): ErrorResponse {
  const status = failure.httpStatus ?? statusOf(failure.code, failure.outcome, failure.details)
  const json = jsonFailure(failure)

  const headers = jsonHeaders(json)
  const afterSeconds = retryAfterSeconds(status, failure.details)
  if (afterSeconds !== undefined) headers['retry-after'] = String(afterSeconds)
  if (status === 401) headers['www-authenticate'] = 'Bearer'
  return { status, headers, body: json.text }
}

/** Returns `Retry-After` in whole seconds (RFC 9110 §10.2.3), rounded up. Undefined if retrying is pointless. */
function retryAfterSeconds(status: number, details: unknown): number | undefined {
  if (status !== 429 && status !== 503) return undefined
  const afterMs = pushBackMs(details) ?? (status === 503 ? RETRY_AFTER_MS : Number.POSITIVE_INFINITY)
  return Number.isFinite(afterMs) ? Math.max(1, Math.ceil(afterMs / 1_000)) : undefined
}
