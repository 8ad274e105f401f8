import type { IncomingMessage, ServerResponse } from 'node:http'
import { shown } from '../../platform/base/index.ts'
import type { CorsOptions } from './options.ts'
import { requestInvalid } from './request-invalid.ts'

const PREFLIGHT_SECONDS = '600'

/** Sets the CORS response headers. Returns true if the request's origin is allowed. */
export function allowOrigin(
  { headers }: IncomingMessage,
  response: ServerResponse,
  cors: CorsOptions,
): boolean {
  const { origin } = headers
  response.setHeader('vary', 'origin')
  if (origin === undefined) return false
  const isListed = origin !== '*' && cors.origins.includes(origin)
  if (!isListed && !cors.origins.includes('*')) return false

  response.setHeader('access-control-allow-origin', isListed ? origin : '*')
  // With credentials for `*`, any page could call in the name of its visitor.
  if (isListed) response.setHeader('access-control-allow-credentials', 'true')
  response.setHeader('access-control-expose-headers', 'retry-after')
  return true
}

/** Responds to a CORS preflight request. */
export function answerPreflight({ headers }: IncomingMessage, response: ServerResponse): void {
  response.writeHead(204, {
    'access-control-allow-methods': 'GET, POST',
    'access-control-allow-headers': headers['access-control-request-headers'] ?? 'content-type',
    'access-control-max-age': PREFLIGHT_SECONDS,
  })
  response.end()
}

/**
 * Refuses a POST without `Content-Type` from a page of another origin. A browser sends such a request without a
 * preflight, so withholding the CORS headers would hide the result but still run the method.
 */
export function checkSameOrigin({ headers }: IncomingMessage): void {
  if (headers['content-type'] !== undefined) return
  const { origin, host, 'sec-fetch-site': site } = headers
  // Browsers send `Sec-Fetch-Site` only to HTTPS and loopback addresses; it stays right behind a proxy that rewrites `Host`.
  const isSame =
    site === undefined
      ? origin === undefined || (URL.canParse(origin) && new URL(origin).host === host?.toLowerCase())
      : site === 'same-origin' || site === 'none'
  if (!isSame)
    throw requestInvalid(
      403,
      `a call from a page of the origin ${shown(origin ?? 'null')}; list it in http.cors.origins`,
    )
}
