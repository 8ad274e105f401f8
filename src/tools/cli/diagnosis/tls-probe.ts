import { connect, isIP, type Socket } from 'node:net'
import { connect as connectTls } from 'node:tls'
import { nodeTlsOptions } from '../../../platform/engines/internal.ts'
import {
  type Address,
  peerTimers,
  type TlsFault,
  type TlsOptions,
  tlsFaultOf,
} from '../../../platform/host/index.ts'

/** Time limit of each connection of a probe, in ms. */
const PROBE_MS = 2_000
/**
 * ZooKeeper's request for its version, in the form of an HTTP request, because etcd hangs up on anything else. Every plain
 * server that fenbu uses answers it, if only with an error.
 */
const PLAIN_REQUEST = 'srvr / HTTP/1.0\r\n\r\n'
/** The first byte of a TLS alert (RFC 8446 §5.1). */
const TLS_ALERT = 21

/**
 * `text`: the server has answered in plain text. `tls`: it speaks TLS, and the handshake has shown no fault. `dropped`: it has
 * hung up right after the client's part of the handshake.
 */
type Answer = 'text' | 'tls' | 'dropped' | 'closed' | 'none' | TlsFault

/**
 * Finds out whether a server gave no answer because of TLS. `tls` is undefined for a client without it. A hang-up alone does not
 * show that: a proxy without a backend and a server without a quorum hang up too. So if the port fails with the
 * client's settings, it is tried once more with others. Neither connection carries a password or data.
 */
export async function probeTls(address: Address, tls: TlsOptions | undefined): Promise<TlsFault | undefined> {
  const answerTo = (settings: TlsOptions | undefined): Promise<Answer> =>
    firstAnswer(settings ? openTls(address, settings) : openPlain(address))

  const answer = await answerTo(tls)
  if (tls === undefined)
    return answer === 'closed' && speaksTls(await answerTo({})) ? 'tls-required' : undefined
  if (!speaksTls(answer)) return (await answerTo(undefined)) === 'text' ? 'tls-unsupported' : undefined
  if (answer !== 'dropped') return answer === 'tls' ? undefined : (answer as TlsFault)

  // A server on Node sends an alert only for a missing client certificate. It hangs up on one that it does not trust.
  const { cert: _cert, key: _key, ...anonymous } = tls
  return (await answerTo(anonymous)) === 'client-certificate' ? 'client-certificate' : undefined
}

function speaksTls(answer: Answer): boolean {
  return answer !== 'closed' && answer !== 'none' && answer !== 'tls-unsupported'
}

function openPlain({ host, port }: Address): Socket {
  const socket = connect(port, host)
  socket.write(PLAIN_REQUEST)
  return socket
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
      if (!isSecure || answer === 'client-certificate') resolve(answer)
      else resolve(answer === 'closed' ? 'dropped' : 'tls')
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
