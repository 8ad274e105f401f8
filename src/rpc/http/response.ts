import type { ServerResponse } from 'node:http'
import { FenbuError, type JsonText } from '../../platform/base/index.ts'
import type { RemoteFailure } from '../core/index.ts'
import { pushBackDetails } from '../policy/push-back.ts'
import { failureResponse } from './failure-response.ts'
import { contentHeaders, jsonHeaders } from './json.ts'
import { requestStatus } from './request-invalid.ts'
import type { ResponseLimits } from './response-limits.ts'

/** Time that a client gets to read a response that exceeds the socket buffers, in ms. */
const WRITE_TIMEOUT_MS = 60_000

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

/** Sends the result of a call. */
export function answerValue(
  response: ServerResponse,
  status: number,
  json: JsonText,
  limits: ResponseLimits,
): void {
  // Bytes, because a string would wait for a slow reader in the heap, at up to twice the size.
  send(response, status, jsonHeaders(json), Buffer.from(json.text), limits)
}

export function answer(
  response: ServerResponse,
  status: number,
  contentType: string,
  body: string | Uint8Array,
  limits: ResponseLimits,
): void {
  send(response, status, contentHeaders(contentType), body, limits)
}

function send(
  response: ServerResponse,
  status: number,
  headers: Readonly<Record<string, string>>,
  body: string | Uint8Array,
  { outgoing, unrefTimers }: ResponseLimits,
): void {
  if (response.headersSent || response.destroyed) return
  response.writeHead(status, { ...headers, 'content-length': Buffer.byteLength(body) })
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
): void {
  const { status, headers, body } = failureResponse(failure)
  send(response, status, headers, Buffer.from(body), limits)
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
    const httpStatus = requestStatus(error)
    answerFailure(
      response,
      { code, message, outcome: 'not-executed', details, ...(httpStatus && { httpStatus }) },
      limits,
    )
  } else response.destroy()
}
