import { timingSafeEqual } from 'node:crypto'
import type { IncomingMessage } from 'node:http'
import { HttpError } from '../gateway/http-endpoint.ts'

/**
 * Rejects cross-site requests. `Host` must be a loopback name: otherwise DNS rebinding could give a foreign page the
 * same origin.
 */
export function checkSameOrigin({ headers }: IncomingMessage): void {
  const host = headers.host ?? ''
  if (!/^(127\.0\.0\.1|localhost|\[::1\])(:\d{1,5})?$/i.test(host))
    throw foreign(`the host ${JSON.stringify(host.slice(0, 80))} is not this machine; use http://127.0.0.1`)
  const site = headers['sec-fetch-site'] ?? 'none'
  if (site !== 'same-origin' && site !== 'none') throw foreign('the request is cross-site')
  const { origin } = headers
  if (origin !== undefined && origin.toLowerCase() !== `http://${host.toLowerCase()}`)
    throw foreign(`the origin ${JSON.stringify(origin.slice(0, 80))} is not http://${host}`)
}

/** Checks the CSRF token of a command. Only a same-origin page can have read it. */
export function checkToken({ headers }: IncomingMessage, token: string): void {
  const given = Buffer.from(String(headers['x-shop-token'] ?? ''))
  const wanted = Buffer.from(token)
  if (given.length !== wanted.length || !timingSafeEqual(given, wanted))
    throw new HttpError(403, 'HTTP_NO_TOKEN', 'the header x-shop-token is not the token of GET /state')
}

function foreign(reason: string): HttpError {
  return new HttpError(403, 'HTTP_FOREIGN', `refused: ${reason}`)
}
