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
export async function probeTls(address: Address, tls: TlsOptions | undefined): Promise<TlsFault | undefined> {
  const secureSocket = openTls(address, tls ?? {})
  const plainSocket = connect(address.port, address.host)
  plainSocket.write(PLAIN_REQUEST)
  const [plain, secure] = await Promise.all([firstAnswer(plainSocket), firstAnswer(secureSocket)])

  const speaksTls = !['closed', 'none', 'tls-unsupported'].includes(secure)
  // ZooKeeper with `portUnification` speaks both.
  if (tls === undefined) return speaksTls && plain === 'closed' ? 'tls-required' : undefined
  if (!speaksTls) return plain === 'text' ? 'tls-unsupported' : undefined
  return secure === 'tls' ? undefined : (secure as TlsFault)
}

/** Resolves with the fault of a TLS handshake, or with undefined if it has none. Rejects if the server does not answer. */
export async function tryHandshake(address: Address, tls: TlsOptions): Promise<TlsFault | undefined> {
  const answer = await firstAnswer(openTls(address, tls))
  if (answer === 'closed' || answer === 'none' || answer === 'text') throw new Error('no TLS handshake')
  return answer === 'tls' ? undefined : answer
}

function openTls({ host, port }: Address, tls: TlsOptions): Socket {
  return connectTls({ host, port, ...(!isIP(host) && { servername: host }), ...nodeTlsOptions(tls) })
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
