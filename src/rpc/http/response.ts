import type { ServerResponse } from 'node:http'
import { FenbuError } from '../../base/index.ts'
import { pushBackMs } from '../../governance/internal.ts'
import type { RemoteFailure } from '../core/index.ts'
import { pushBackDetails } from '../policy/push-back.ts'
import { jsonFailure } from './json.ts'
import { requestStatus } from './request-invalid.ts'
import type { ResponseLimits } from './response-limits.ts'
import { statusOf } from './statuses.ts'

/** Time for a peer to take an answer that does not fit into its buffers, ms. */
const WRITE_TIMEOUT_MS = 60_000

/** When to ask again a server that says nothing of it, such as one that drains, ms. */
const RETRY_AFTER_MS = 1_000

/** Node joins what it could not write at once with the headers into one buffer, and keeps both. */
const COPIES = 2

/** Answers JSON, unless an answer was given. */
export function answerJson(
  response: ServerResponse,
  status: number,
  json: string | Uint8Array,
  limits: ResponseLimits,
): void {
  answer(response, status, 'application/json', json, limits)
}

export function answer(
  response: ServerResponse,
  status: number,
  contentType: string,
  body: string | Uint8Array,
  { outgoing, upkeep }: ResponseLimits,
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
  // The response of a request that was sent ahead has no socket of its own yet.
  const destroy = (): void => void response.req.socket.destroy()
  const share = outgoing.share(destroy)
  const cut = upkeep.after(WRITE_TIMEOUT_MS, destroy)
  response.once('close', () => {
    cut.cancel()
    share.release()
  })
  share.hold(COPIES * Buffer.byteLength(body))
}

/** A failed call, by the table of statuses. */
export function answerFailure(
  response: ServerResponse,
  failure: RemoteFailure,
  limits: ResponseLimits,
  status: number = statusOf(failure.code, failure.outcome),
): void {
  if (response.headersSent) return
  const afterSeconds = retryAfterSeconds(status, failure.details)
  if (afterSeconds !== undefined) response.setHeader('retry-after', String(afterSeconds))
  if (status === 401) response.setHeader('www-authenticate', 'Bearer')
  answerJson(response, status, jsonFailure(failure), limits)
}

/** Whole seconds (RFC 9110 §10.2.3), rounded up: nobody comes too early. None where trying again makes no sense. */
function retryAfterSeconds(status: number, details: unknown): number | undefined {
  if (status !== 429 && status !== 503) return undefined
  const afterMs = pushBackMs(details) ?? (status === 503 ? RETRY_AFTER_MS : Number.POSITIVE_INFINITY)
  return Number.isFinite(afterMs) ? Math.max(1, Math.ceil(afterMs / 1_000)) : undefined
}

/** A request that became no call. What of its body was not read is not waited for: the connection ends. */
export function answerRefusal(response: ServerResponse, error: unknown, limits: ResponseLimits): void {
  if (!response.req.complete) response.setHeader('connection', 'close')
  if (error instanceof FenbuError) {
    const { code, message } = error
    const details = pushBackDetails(error)
    const failure: RemoteFailure = { code, message, outcome: 'not-executed', details }
    answerFailure(response, failure, limits, requestStatus(error) ?? statusOf(code, 'not-executed'))
  } else response.destroy()
}
