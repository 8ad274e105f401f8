import { connect, isIP, type Socket } from 'node:net'
import { connect as connectTls } from 'node:tls'
import { type Address, peerTimers, type TlsFault, type TlsOptions, tlsFaultOf } from '../host/index.ts'
import { nodeTlsOptions } from './tls.ts'

/** Time limit of a probe, in ms. */
const PROBE_MS = 2_000
/**
 * ZooKeeper's request for its version, in the form of an HTTP request, because etcd hangs up on anything else. Every plain
 * server that fenbu uses answers it, if only with an error.
 */
const PLAIN_REQUEST = 'srvr / HTTP/1.0\r\n\r\n'
/** The first byte of a TLS alert (RFC 8446 §5.1). */
const TLS_ALERT = 21

/** `text`: the server has answered in plain text. `tls`: it speaks TLS, and the handshake has shown no fault. */
type Answer = 'text' | 'tls' | 'closed' | 'none' | TlsFault

/**
 * Finds out whether a server gave no answer because of TLS. `tls` is undefined for a client without it. A hang-up alone does not
 * show that: a proxy without a backend and a server without a quorum hang up too. So the port is tried once with TLS and once
 * without. Neither connection carries a password or data.
 */
export async function probeTls(
  { host, port }: Address,
  tls: TlsOptions | undefined,
): Promise<TlsFault | undefined> {
  const options = { host, port, ...(!isIP(host) && { servername: host }), ...nodeTlsOptions(tls ?? {}) }
  const plainSocket = connect(port, host)
  plainSocket.write(PLAIN_REQUEST)
  const [plain, secure] = await Promise.all([firstAnswer(plainSocket), firstAnswer(connectTls(options))])

  const speaksTls = !['closed', 'none', 'tls-unsupported'].includes(secure)
  // ZooKeeper with `portUnification` speaks both.
  if (tls === undefined) return speaksTls && plain === 'closed' ? 'tls-required' : undefined
  if (!speaksTls) return plain === 'text' ? 'tls-unsupported' : undefined
  return secure === 'tls' ? undefined : (secure as TlsFault)
}

function firstAnswer(socket: Socket): Promise<Answer> {
  return new Promise((resolve) => {
    // In TLS 1.3 the server refuses a client certificate only after the client has completed the handshake.
    let isSecure = false
    const end = (answer: Answer): void => {
      timer.cancel()
      socket.destroy()
      resolve(isSecure && answer !== 'client-certificate' ? 'tls' : answer)
    }
    const timer = peerTimers.after(PROBE_MS, () => end('none'))

    socket.on('secureConnect', () => (isSecure = true))
    socket.on('session', () => end('tls'))
    socket.on('data', (bytes: Buffer) => end(bytes[0] === TLS_ALERT ? 'closed' : 'text'))
    socket.on('close', () => end('closed'))
    socket.on('error', (error: NodeJS.ErrnoException) =>
      end(tlsFaultOf(error) ?? (error.code?.includes('_ALERT_') ? 'tls' : 'closed')),
    )
  })
}
