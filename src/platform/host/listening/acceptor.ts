import type { Socket } from 'node:net'
import { createServer as createTlsServer, type Server as TlsServer } from 'node:tls'
import { type ByteStream, describeError } from '../../base/index.ts'
import { Connection } from '../connection/connection.ts'
import { socketPair } from '../connection/socket-pair.ts'
import { hostError } from '../errors.ts'
import type { Protocol } from '../protocol.ts'
import { serverTlsMaterial, type TlsOptions } from '../tls.ts'
import { Admission } from './admission.ts'
import type { ResolvedListenerOptions } from './listener-options.ts'
import { PendingConnection } from './pending-connection.ts'
import { recogniseService } from './recognise.ts'
import { refuseTlsClient } from './refused-certificate.ts'
import type { Service } from './service.ts'

export interface ListenerStatistics {
  /** Sockets accepted so far. */
  readonly accepted: number
  /** Sockets open now. */
  readonly open: number
  /** Number of closed connections and refused sockets, by error code. */
  readonly ended: ReadonlyMap<string, number>
}

/** Sockets above the limits for services with `acceptReserved`: seven links of each member, and operators' commands. */
const RESERVED_SOCKETS = 64

/** Turns accepted sockets into connections: admission control, TLS handshake and protocol detection. */
export class Acceptor {
  readonly connections: Set<Connection> = new Set()
  readonly #options: ResolvedListenerOptions
  readonly #admission: Admission
  readonly #pending = new Map<string, PendingConnection>()
  /** The connections of services with `drainsLast`. */
  readonly #drainedLast = new Set<Connection>()
  readonly #ended = new Map<string, number>()
  readonly #tls: TlsServer | undefined
  #accepted = 0
  #draining = false
  /** Called whenever a socket has closed. */
  #onClose: (() => void) | undefined

  constructor(options: ResolvedListenerOptions) {
    this.#options = options
    this.#admission = new Admission(options.maxConnections, options.maxConnectionsPerPeer)
    this.#tls = options.tls && this.#tlsServer(options.tls)
  }

  /** Called once the port listens. */
  start(): void {
    if (this.#options.services.some((service) => service.acceptReserved))
      this.#admission.reserve.open(RESERVED_SOCKETS)
  }

  get statistics(): ListenerStatistics {
    return { accepted: this.#accepted, open: this.#admission.sockets.size, ended: this.#ended }
  }

  /** @internal Node's types stay out of the published declarations. */
  readonly accept = (socket: Socket): void => {
    this.#accepted++
    if (!this.#admission.admit(socket)) {
      socket.on('error', () => socket.destroy())
      socket.destroy()
      this.#count('HOST_TOO_MANY_CONNECTIONS')
      return
    }
    const { handshakeTimeoutMs } = this.#options.connection
    const pending = new PendingConnection(socket, this.#tls !== undefined, handshakeTimeoutMs, (code) =>
      this.#count(code),
    )
    const key = endpoints(socket)
    this.#pending.set(key, pending)
    socket.once('close', () => {
      this.#pending.delete(key)
      this.#onClose?.()
    })
    if (this.#tls) this.#tls.emit('connection', socket)
    else this.#recognise(socket, pending)
  }

  /** Creates an in-process connection and returns the client's end. Throws `HOST_CONNECT_FAILED` during a drain. */
  acceptInProcess(protocol: Protocol): ByteStream {
    const service = this.#options.services.find((one) => one.protocol === protocol)
    if (service === undefined || this.#draining)
      throw hostError(
        'HOST_CONNECT_FAILED',
        `${protocol.name} within this process: ${this.#draining ? 'its listener closes' : 'not served here'}`,
      )
    const [ours, theirs] = socketPair()
    this.#connect(ours, service, undefined)
    return theirs
  }

  /**
   * Refuses pending connections, and asks the established ones to finish their work. Services with `drainsLast` are asked
   * once the others have finished and `dependents` has settled. Resolves when all sockets have closed and all handlers were
   * notified.
   */
  async drain(dependents?: Promise<unknown>): Promise<void> {
    this.#draining = true
    this.#admission.reserve.close()
    for (const pending of this.#pending.values()) pending.refuse('HOST_CONNECTION_CLOSED')

    for (const connection of this.connections) if (!this.#drainedLast.has(connection)) connection.drain()
    await Promise.allSettled([
      dependents,
      this.#until(() => this.connections.size === this.#drainedLast.size),
    ])

    for (const connection of this.#drainedLast) connection.drain()
    await this.#until(() => this.#admission.sockets.size === 0 && this.connections.size === 0)
  }

  abort(): void {
    for (const connection of this.connections) connection.destroy()
    for (const socket of this.#admission.sockets) socket.destroy()
  }

  setTls(tls: TlsOptions): void {
    this.#tls?.setSecureContext(serverTlsMaterial(tls))
  }

  /** Creates a TLS server that never listens, and only performs the handshakes of the accepted sockets. */
  #tlsServer(tls: TlsOptions): TlsServer {
    const server = createTlsServer({
      ...serverTlsMaterial(tls),
      // With an authority, a client may present a certificate even if none is required.
      requestCert: tls.ca !== undefined,
      rejectUnauthorized: tls.requireClientCertificate === true,
    })
    server.on('secureConnection', (socket) => {
      const pending = this.#pending.get(endpoints(socket))
      pending?.secured(socket)
      if (pending) this.#recognise(socket, pending)
      else socket.destroy()
    })
    server.on('tlsClientError', refuseTlsClient)
    return server
  }

  #recognise(socket: Socket, pending: PendingConnection): void {
    const { services, socketService } = this.#options
    recogniseService(socket, socketService ? [...services, socketService] : services, {
      found: (service, firstBytes) => {
        const { reserve } = this.#admission
        if (pending.socket.destroyed) return
        if ('adopt' in service) {
          if (reserve.has(pending.socket)) pending.refuse('HOST_TOO_MANY_CONNECTIONS')
          else if (pending.promote()) {
            socket.pause().unshift(firstBytes)
            service.adopt(socket)
          }
          return
        }
        const accept = service.acceptReserved
        if (!reserve.has(pending.socket)) {
          if (pending.promote()) this.#connect(socket, service, firstBytes)
        } else if (accept === undefined) pending.refuse('HOST_TOO_MANY_CONNECTIONS')
        else if (pending.promote()) {
          const connection = this.#connect(socket, { ...service, accept }, firstBytes)
          reserve.protect(pending.socket, () => connection.isAuthenticated)
        }
      },
      unknown: (error) => {
        if (error !== undefined) process.emitWarning(error instanceof Error ? error : describeError(error))
        pending.refuse(error === undefined ? 'HOST_UNKNOWN_PROTOCOL' : 'HOST_INTERNAL')
      },
    })
  }

  #connect(socket: ByteStream, service: Service, firstBytes: Uint8Array | undefined): Connection {
    const connection = new Connection(socket, service.protocol, this.#options.connection)
    connection.awaitAuthentication()
    this.connections.add(connection)
    if (service.drainsLast) this.#drainedLast.add(connection)
    socket.once('close', () => {
      this.connections.delete(connection)
      this.#drainedLast.delete(connection)
      this.#count(connection.closeReason?.code ?? 'HOST_INTERNAL')
      this.#onClose?.()
    })
    try {
      connection.start(service.accept(connection), firstBytes)
    } catch (error) {
      connection.fail(error)
    }
    return connection
  }

  /** Resolves once enough sockets have closed for `condition` to hold. */
  #until(condition: () => boolean): Promise<void> {
    return new Promise((resolve) => {
      this.#onClose = () => {
        if (condition()) resolve()
      }
      this.#onClose()
    })
  }

  #count(code: string): void {
    this.#ended.set(code, (this.#ended.get(code) ?? 0) + 1)
  }
}

/** Key of a socket within one listener. A TLS socket and its underlying socket have the same key. */
function endpoints(socket: Socket): string {
  return `${socket.remoteAddress} ${socket.remotePort} ${socket.localAddress}`
}
