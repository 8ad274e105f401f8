import type { ServerResponse } from 'node:http'
import { pushBackMs } from '../../governance/internal.ts'
import { EXACT_INTEGERS_HEADER, FenbuError, type JsonText } from '../../platform/base/index.ts'
import type { RemoteFailure } from '../core/index.ts'
import { pushBackDetails } from '../policy/push-back.ts'
import { jsonFailure } from './json.ts'
import { requestStatus } from './request-invalid.ts'
import type { ResponseLimits } from './response-limits.ts'
import { statusOf } from './statuses.ts'

/** Time that a client gets to read a response that exceeds the socket buffers, in ms. */
const WRITE_TIMEOUT_MS = 60_000

/** Default `Retry-After` of a 503 response, such as while draining, in ms. */
const RETRY_AFTER_MS = 1_000

/** Node joins what it could not write at once with the headers into one buffer, and keeps both. */
const COPIES = 2

/** Sends a JSON response, unless a response has been started. */
export function answerJson(
  response: ServerResponse,
  status: number,
  json: string,
  limits: ResponseLimits,
): void {
  answer(response, status, 'application/json', json, limits)
}

/** Sends the result or error of a call. */
export function answerValue(
  response: ServerResponse,
  status: number,
  { text, hasBigint }: JsonText,
  limits: ResponseLimits,
): void {
  if (hasBigint && !response.headersSent) response.setHeader(EXACT_INTEGERS_HEADER, 'true')
  // Bytes, because a string would wait for a slow reader in the heap, at up to twice the size.
  answer(response, status, 'application/json', Buffer.from(text), limits)
}

export function answer(
  response: ServerResponse,
  status: number,
  contentType: string,
  body: string | Uint8Array,
  { outgoing, unrefTimers }: ResponseLimits,
): void {
  if (response.headersSent || response.destroyed) return
  response.writeHead(status, {
    'content-type': contentType,
    'content-length': Buffer.byteLength(body),
    'cache-control': 'no-store',
    'x-content-type-options': 'nosniff',
  })
  response.end(body)
  if (response.writableFinished) return
  // The response to a pipelined request has no socket of its own yet.
  const destroy = (): void => void response.req.socket.destroy()
  const share = outgoing.share(destroy)
  const cut = unrefTimers.after(WRITE_TIMEOUT_MS, destroy)
  response.once('close', () => {
    cut.cancel()
    share.release()
  })
  share.hold(COPIES * Buffer.byteLength(body))
}

/** Sends the error response of a failed call. */
export function answerFailure(
  response: ServerResponse,
  failure: RemoteFailure,
  limits: ResponseLimits,
  status: number = failure.httpStatus ?? statusOf(failure.code, failure.outcome, failure.details),
): void {
  if (response.headersSent) return
  const afterSeconds = retryAfterSeconds(status, failure.details)
  if (afterSeconds !== undefined) response.setHeader('retry-after', String(afterSeconds))
  if (status === 401) response.setHeader('www-authenticate', 'Bearer')
  answerValue(response, status, jsonFailure(failure), limits)
}

/** Returns `Retry-After` in whole seconds (RFC 9110 §10.2.3), rounded up. Undefined if retrying is pointless. */
function retryAfterSeconds(status: number, details: unknown): number | undefined {
  if (status !== 429 && status !== 503) return undefined
  const afterMs = pushBackMs(details) ?? (status === 503 ? RETRY_AFTER_MS : Number.POSITIVE_INFINITY)
  return Number.isFinite(afterMs) ? Math.max(1, Math.ceil(afterMs / 1_000)) : undefined
}

/**
 * Sends the error response of a rejected request. If its body is incomplete, the connection is closed rather than
 * drained.
 */
export function answerRefusal(response: ServerResponse, error: unknown, limits: ResponseLimits): void {
  if (!response.req.complete) response.setHeader('connection', 'close')
  if (error instanceof FenbuError) {
    const { code, message } = error
    const details = pushBackDetails(error)
    const failure: RemoteFailure = { code, message, outcome: 'not-executed', details }
    answerFailure(response, failure, limits, requestStatus(error) ?? statusOf(code, 'not-executed'))
  } else response.destroy()
}
