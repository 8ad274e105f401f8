import type { IncomingMessage } from 'node:http'
import { isLoopback, type PeerCertificate } from '../../host/index.ts'
import type { RequestCredentials } from './backend.ts'
import type { ResolvedHttpOptions } from './options.ts'
import { requestInvalid } from './request-invalid.ts'

export function credentialsOf(
  { headers, socket }: IncomingMessage,
  certificate: PeerCertificate | undefined,
): RequestCredentials {
  return {
    address: `${socket.remoteAddress ?? 'unknown'}:${socket.remotePort ?? 0}`,
    token: /^Bearer +([^ ]+) *$/i.exec(headers.authorization ?? '')?.[1],
    certificate,
  }
}

/** A page may point a name of its own at this machine; its browser then takes us for that page's server. */
export function checkHost({ headers }: IncomingMessage, options: ResolvedHttpOptions): void {
  const name = (headers.host ?? '')
    .toLowerCase()
    .replace(/:\d+$/, '')
    .replace(/^\[(.*)\]$/, '$1')
  if (isLoopback(name) || name === options.host.toLowerCase() || options.hosts.includes(name)) return
  throw requestInvalid(421, `this server is not called ${JSON.stringify(name)}; http.hosts lists its names`)
}
