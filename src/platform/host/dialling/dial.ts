import { isIP, Socket } from 'node:net'
import { connect as connectTls } from 'node:tls'
import { runDetached } from '../../async-context/index.ts'
import {
  abortable,
  abortableWait,
  type ByteStream,
  checkKnownOptions,
  type StreamEvent,
  shown,
  wholeNumberOption,
} from '../../base/index.ts'
import { type Address, formatAddress, isDialable } from '../address.ts'
import { Connection } from '../connection/connection.ts'
import { type ConnectionOptions, resolveConnectionOptions } from '../connection/options.ts'
import { Watchdog } from '../connection/watchdog.ts'
import { hostError } from '../errors.ts'
import type { TlsMaterial } from '../key-material.ts'
import { countSocket } from '../listening/descriptors.ts'
import type { Protocol } from '../protocol.ts'
import { clientTlsMaterial, type TlsOptions } from '../tls.ts'
import { type DialWorld, type LookupFunction, nodeDialWorld } from '../world.ts'
import { describeConnectFailure, silentEndAdvice } from './connect-failure.ts'

/** Checks of the server's certificate: chain of trust and host name, only the chain (no SNI is sent), or none. */
export type TlsVerification = 'full' | 'chain' | 'none'

export interface DialOptions {
  /** Time for the name look-up and the TCP and TLS handshakes, ms. Default 5,000. */
  readonly connectTimeoutMs?: number
  readonly tls?: TlsOptions
  /** Default `full`. */
  readonly verification?: TlsVerification
  /** Aborting closes the socket and rejects with the signal's reason. */
  readonly signal?: AbortSignal
  readonly connection?: ConnectionOptions
  /** Resolves the host name. Default `dns.lookup`. */
  readonly lookup?: LookupFunction
  /** The first bytes to send. With them, `dial` also waits for the server's first bytes, for `handshakeTimeoutMs`. */
  readonly greeting?: Uint8Array
}

export const CONNECT_TIMEOUT_MS_DEFAULT = 5_000

const WHERE = 'dial'
const NAMES: readonly (keyof DialOptions)[] = [
  'connectTimeoutMs',
  'tls',
  'verification',
  'signal',
  'connection',
  'lookup',
  'greeting',
]

/**
 * Opens a client connection. The caller calls `start` on it: until then no frame is delivered. Rejects with
 * HOST_CONNECT_FAILED, HOST_CONNECT_TIMEOUT, HOST_ADDRESS_INVALID, HOST_TLS_INVALID, OPTION_*, or the reason of the
 * signal.
 */
export async function dial(
  address: Address,
  protocol: Protocol,
  options: DialOptions = {},
  world: DialWorld = nodeDialWorld,
): Promise<Connection> {
  checkKnownOptions(WHERE, options, NAMES)
  const { connectTimeoutMs, tls, verification = 'full', signal, lookup, greeting } = options
  const limitMs = wholeNumberOption(
    WHERE,
    'connectTimeoutMs',
    connectTimeoutMs,
    CONNECT_TIMEOUT_MS_DEFAULT,
    1,
  )
  const connectionOptions = resolveConnectionOptions(options.connection)
  if (!isDialable(address))
    throw hostError('HOST_ADDRESS_INVALID', `${WHERE}: host ${shown(address.host)}, port ${address.port}`)
  signal?.throwIfAborted()
  const socket = runDetached(() =>
    tls === undefined
      ? world.connect(address, lookup)
      : openTls(address, tls, clientTlsMaterial(tls), verification, lookup),
  )
  // A simulated stream has no descriptor.
  if (socket instanceof Socket) countSocket(socket)
  const advice = silentEndAdvice(protocol, tls === undefined)
  const connection = await connected(socket, {
    world,
    event: tls === undefined ? 'connect' : 'secureConnect',
    limitMs,
    signal,
    target: `${protocol.name} to ${formatAddress(address)}`,
    made: () => new Connection(socket, protocol, connectionOptions, advice, world),
  })
  if (greeting === undefined) return connection

  try {
    await abortable(connection.greet(greeting), signal)
    return connection
  } catch (error) {
    connection.destroy()
    throw error
  }
}

interface Attempt {
  readonly world: DialWorld
  readonly event: StreamEvent
  readonly limitMs: number
  readonly signal: AbortSignal | undefined
  /** Protocol and address, for messages. */
  readonly target: string
  /** Wraps the socket synchronously in the event, so that an error right after it has a listener. */
  readonly made: () => Connection
}

/** Resolves on `event`; on anything else the socket is closed before the promise is rejected. */
function connected(socket: ByteStream, attempt: Attempt): Promise<Connection> {
  const { world, limitMs, signal, target } = attempt
  return abortableWait(signal, (resolve, reject) => {
    let connection: Connection | undefined
    const fail = (why: string, cause?: Error): void =>
      reject(hostError('HOST_CONNECT_FAILED', `${target}: ${why}`, cause && { cause }))
    const onError = (cause: Error): void => fail(describeConnectFailure(cause), cause)
    const onClose = (): void => fail('closed by the peer')
    const onTimeout = (): void =>
      reject(hostError('HOST_CONNECT_TIMEOUT', `${target}: no connection within ${limitMs} ms`))
    const watchdog = Watchdog.ofHandshake(world, limitMs, () => socket.bytesRead, onTimeout)
    socket.on('error', onError)
    socket.on('close', onClose)
    socket.once(attempt.event, () => {
      if (isOwnPeer(socket)) return fail('nothing listens there; the socket connected to itself')
      connection = attempt.made()
      resolve(connection)
    })
    return () => {
      watchdog.stop()
      socket.off('error', onError)
      socket.off('close', onClose)
      if (connection) return
      socket.on('error', () => socket.destroy())
      socket.destroy()
    }
  })
}

/**
 * Detects a TCP self-connect. If nothing listens on a local port, the system may choose that port as the source, and
 * the socket connects to itself (RFC 9293 §3.5, simultaneous open). It would read its own bytes, and block the port for
 * a restarting server.
 */
function isOwnPeer({ localPort, remotePort, localAddress, remoteAddress }: ByteStream): boolean {
  return localPort !== undefined && localPort === remotePort && localAddress === remoteAddress
}

function openTls(
  { host, port }: Address,
  tls: TlsOptions,
  material: TlsMaterial,
  verification: TlsVerification,
  lookup: LookupFunction | undefined,
): Socket {
  // An IP address is not a valid server name (RFC 6066 §3). The certificate is still checked against it.
  const serverName = tls.serverName ?? (isIP(host) || verification === 'chain' ? undefined : host)
  return connectTls({
    ...material,
    host,
    port,
    lookup,
    ...(serverName !== undefined && { servername: serverName }),
    ...(verification === 'chain' && { checkServerIdentity: () => undefined }),
    ...(verification === 'none' && { rejectUnauthorized: false }),
  })
}
