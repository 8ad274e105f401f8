import type { IncomingMessage } from 'node:http'
import { isLoopback, type PeerCertificate } from '../../platform/host/index.ts'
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

/** Checks the Host header against DNS rebinding, in which a web page points its own host name at this machine. */
export function checkHost({ headers }: IncomingMessage, options: ResolvedHttpOptions): void {
  const name = (headers.host ?? '')
    .toLowerCase()
    .replace(/:\d+$/, '')
    .replace(/^\[(.*)\]$/, '$1')
  if (isLoopback(name) || name === options.host.toLowerCase() || options.hosts.includes(name)) return
  throw requestInvalid(421, `the Host ${JSON.stringify(name)} is not allowed; add it to http.hosts`)
}
