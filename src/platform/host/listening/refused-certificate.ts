import type { Socket } from 'node:net'
import type { TLSSocket } from 'node:tls'
import { log } from '../../telemetry/index.ts'
import { formatAddress } from '../address.ts'

/** OpenSSL's errors for a missing certificate, and for the alerts with which a client refuses the server's. */
const CERTIFICATE_ERROR = /CERTIFICATE|UNKNOWN_CA/

/**
 * Handles `tlsClientError`: closes the socket, and logs a handshake that failed because of a certificate. Other
 * failures, such as the TCP probes of a load balancer, are not logged.
 */
export function refuseTlsClient({ code = '' }: NodeJS.ErrnoException, socket: TLSSocket): void {
  // Node destroys the socket of an untrusted client first, and then reports only a hang-up.
  const problem = socket.authorizationError ?? (CERTIFICATE_ERROR.test(code) ? code : undefined)
  if (problem !== undefined) {
    // A destroyed TLS socket has no address. The underlying socket has cached it since its admission.
    const { remoteAddress = 'unknown', remotePort = 0 } = (socket as { _parent?: Socket })._parent ?? socket
    const client = formatAddress({ host: remoteAddress, port: remotePort })
    log('login.refused', { protocol: 'tls', client, reason: String(problem) })
  }
  socket.destroy()
}
