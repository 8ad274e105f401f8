import { createServer, type IncomingMessage, type RequestListener, type ServerResponse } from 'node:http'
import { createServer as createTlsServer, Server as TlsServer } from 'node:https'
import { Server, type Socket } from 'node:net'
import { setImmediate as nextIteration } from 'node:timers/promises'
import { type ByteStream, wholeNumberOption, withTimeout } from '../../base/index.ts'
import type { Address } from '../address.ts'
import { peerCertificate } from '../certificate-reader.ts'
import type { PeerCertificate } from '../peer-certificate.ts'
import { serverTlsMaterial, type TlsOptions } from '../tls.ts'
import { nodeClock, nodeTimers, nodeUnrefTimers } from '../world.ts'
import { Admission, peerShareOf } from './admission.ts'
import { HttpPipeline } from './http-pipeline.ts'
import { type ListenerCloseOptions, listen } from './listener.ts'
import { checkExposure, LISTENER_DEFAULTS } from './listener-options.ts'
import { refuseTlsClient } from './refused-certificate.ts'

export interface HttpListenerOptions {
  /** Default 127.0.0.1. Anything wider needs client certificates, `authenticated`, or `insecure`. */
  readonly host: string
  /** 0 chooses a free port. */
  readonly port: number
  readonly tls?: TlsOptions
  /** True if the request handler authenticates every peer. Default false. */
  readonly authenticated?: boolean
  /** Listen beyond this machine without authentication. Default false. */
  readonly insecure?: boolean
  /** Sockets above this are closed at once. Default 10,000. */
  readonly maxConnections?: number
  /** True if a few sockets get in even while other listeners hold all descriptors, for operators. Default false. */
  readonly hasReserve?: boolean
  /** Time after which an idle connection is closed, in ms. Default 5,000. */
  readonly keepAliveMs?: number
}

const RESERVED_SOCKETS = 8

/** Longest time for which a listener that stops goes on accepting, while connections or requests arrive without a pause, in ms. */
const ACCEPT_MS_MAX = 1_000

/** Default time without a request after which a listener that stops closes its idle connections, in ms. */
const QUIET_MS = 50

/** Limits that apply to a request before the handler gets it. Times are in ms. */
const HTTP_LIMITS = {
  /** Size of all header lines together. More is answered with 431. */
  headerBytes: 16 * 1024,
  /** Number of headers. More are answered with 431. */
  headers: 100,
  tlsHandshakeMs: 10_000,
  /** From the first byte of a request to the last of its headers; then 408. */
  headersMs: 10_000,
  /** To the last byte of its body; then 408. */
  requestMs: 30_000,
  /** For the client to read a complete response; then the socket is closed. */
  responseMs: 60_000,
  /** Between two requests of a connection. */
  keepAliveMs: 5_000,
  /** Interval at which Node checks these timeouts. */
  checkEveryMs: 1_000,
} as const

/** @internal Node's types stay out of the published declarations. */
export type HttpRequestHandler = (
  request: IncomingMessage,
  response: ServerResponse,
  certificate: PeerCertificate | undefined,
) => void

/**
 * An HTTP/1.1 listener on Node's parser, with the same protections as `Listener`: socket limits in total and for each
 * peer, timeouts for each part of a request and for the response, one request of a connection at a time, and no
 * exposure without authentication.
 */
export class HttpListener {
  readonly address: Address
  readonly #server: ReturnType<typeof createServer>
  readonly #admission: Admission
  /** Sockets that have completed their TLS handshake. Their `bytesRead` excludes it. */
  readonly #secured = new Set<Socket>()
  /** Counts connections and requests. */
  #arrivals = 0
  #stopping: Promise<void> | undefined
  #portClosed: Promise<true> | undefined
  #closing: Promise<void> | undefined

  private constructor(address: Address, server: ReturnType<typeof createServer>, admission: Admission) {
    this.address = address
    this.#server = server
    this.#admission = admission
    server.on('connection', () => this.#arrivals++)
    server.prependListener('request', (_request: IncomingMessage, response: ServerResponse) => {
      this.#arrivals++
      if (this.#stopping) response.setHeader('connection', 'close')
    })
    server.on('secureConnection', (socket: Socket) => {
      this.#secured.add(socket)
      socket.once('close', () => this.#secured.delete(socket))
    })
  }

  /** Throws OPTION_*, HOST_EXPOSED, HOST_TLS_INVALID, HOST_ADDRESS_IN_USE and HOST_LISTEN_FAILED. @internal */
  static async open(options: HttpListenerOptions, handle: HttpRequestHandler): Promise<HttpListener> {
    checkExposure(options.host, options)
    const maxConnections = wholeNumberOption(
      'http',
      'maxConnections',
      options.maxConnections,
      LISTENER_DEFAULTS.maxConnections,
      1,
    )
    const admission = new Admission(maxConnections, peerShareOf(maxConnections))
    const server = makeServer(options, guarded(handle))
    server.on('connection', (socket: Socket) => {
      if (!admission.admit(socket)) socket.destroy()
    })
    await listen(server as Server, options)
    if (options.hasReserve) admission.reserve.open(RESERVED_SOCKETS)
    const bound = server.address()
    const port = bound !== null && typeof bound === 'object' ? bound.port : options.port
    return new HttpListener({ host: options.host, port }, server, admission)
  }

  /** Sockets open now. */
  get open(): number {
    return this.#admission.sockets.size
  }

  /** Uses these certificates for new connections. Has no effect on a listener without TLS. */
  setTls(tls: TlsOptions): void {
    if (this.#server instanceof TlsServer) this.#server.setSecureContext(serverTlsMaterial(tls))
  }

  /** Stops accepting, waits for the requests in flight, and aborts those that exceed the drain timeout. */
  close({ drainTimeoutMs = 10_000, lastAnswers }: ListenerCloseOptions = {}): Promise<void> {
    this.#closing ??= this.#close(drainTimeoutMs, lastAnswers)
    return this.#closing
  }

  /** The first half of `close`: closes the port, and each connection once it is idle. Resolves when none is left. */
  stopAccepting(quietMs: number = QUIET_MS): Promise<void> {
    this.#stopping ??= this.#stop(quietMs)
    return this.#stopping
  }

  async #close(drainTimeoutMs: number, lastAnswers: Promise<void> | undefined): Promise<void> {
    const cut = nodeTimers.after(drainTimeoutMs, async () => {
      await lastAnswers
      void this.#closePort()
      for (const socket of this.#admission.sockets) socket.destroy()
    })
    await this.stopAccepting()
    cut.cancel()
  }

  /** A proxy does not repeat a POST that it has sent, so no connection is closed while a request is likely to be on its way. */
  async #stop(quietMs: number): Promise<void> {
    this.#admission.reserve.close()

    // The kernel resets the connections that wait to be accepted, and Node accepts one in each iteration of the event loop.
    const dueMs = nodeClock.monotonicMs() + ACCEPT_MS_MAX
    await nextIteration()
    for (let seen = -1; seen !== this.#arrivals && nodeClock.monotonicMs() < dueMs; ) {
      seen = this.#arrivals
      await nextIteration()
    }
    const closed = this.#closePort()

    // A busy proxy soon uses each connection that it keeps, and the response then closes it.
    for (let seen = this.#arrivals; !(await withTimeout(nodeTimers, quietMs, closed, () => false)); ) {
      if (seen === this.#arrivals) this.#closeIdle()
      seen = this.#arrivals
    }
    // Stops Node's timer for the request timeouts.
    this.#server.close()
  }

  /** Resolves when the last connection has closed. */
  #closePort(): Promise<true> {
    // The `close` of an HTTP server also calls `closeIdleConnections`; that of its base class only stops accepting.
    this.#portClosed ??= new Promise((resolve) =>
      Server.prototype.close.call(this.#server, () => resolve(true)),
    )
    return this.#portClosed
  }

  #closeIdle(): void {
    const sockets = [...this.#admission.sockets, ...this.#secured]
    // Node counts a connection as idle once its response has ended, and would discard the bytes not yet sent.
    if (sockets.every((socket) => socket.writableLength === 0)) this.#server.closeIdleConnections()

    // Node counts a connection as busy before its first request. Load balancers and browsers open some in advance.
    for (const socket of sockets) if (socket.bytesRead === 0) socket.destroy()
  }
}

/**
 * Returns a function that serves one HTTP request on a socket that another listener has accepted, and then closes it.
 * @internal
 */
export function httpSocketServer(handle: HttpRequestHandler): (socket: ByteStream) => void {
  const requests = new WeakMap<Socket, IncomingMessage>()
  const serve = guarded(handle)
  const server = makeServer({}, (request, response) => {
    if (!requests.has(request.socket)) requests.set(request.socket, request)
    serve(request, response.setHeader('connection', 'close'))
  })
  return (stream) => {
    const socket = stream as Socket
    if (socket.destroyed) return
    // Node enforces its timeouts only for a server that listens.
    const timers = [
      nodeUnrefTimers.after(HTTP_LIMITS.headersMs, () => requests.has(socket) || socket.destroy()),
      nodeUnrefTimers.after(HTTP_LIMITS.requestMs, () => requests.get(socket)?.complete || socket.destroy()),
    ]
    socket.once('close', () => {
      for (const timer of timers) timer.cancel()
    })
    server.emit('connection', socket)
    socket.resume()
  }
}

/** Adds the limits on headers, pipelining and unread responses to a handler. */
function guarded(handle: HttpRequestHandler): RequestListener {
  const serve: RequestListener = (request, response) => {
    response.once('prefinish', () => limitUnread(request.socket, response))
    // Node silently drops headers above its limit, and one of them may be a precondition.
    if (request.rawHeaders.length > 2 * HTTP_LIMITS.headers)
      response.writeHead(431, { connection: 'close' }).end()
    else handle(request, response, peerCertificate(request.socket))
  }
  const pipelines = new WeakMap<Socket, HttpPipeline>()
  return (request, response) => {
    const { socket } = request
    const pipeline = pipelines.get(socket) ?? new HttpPipeline(socket)
    pipelines.set(socket, pipeline)
    if (!pipeline.add(response, () => serve(request, response))) socket.destroy()
  }
}

/** Node has no timeout for a client that does not read its response. */
function limitUnread(socket: Socket, response: ServerResponse): void {
  if (response.writableFinished || socket.destroyed) return
  const cut = nodeUnrefTimers.after(HTTP_LIMITS.responseMs, () => socket.destroy())
  response.once('close', () => cut.cancel())
}

function makeServer(
  { tls, keepAliveMs = HTTP_LIMITS.keepAliveMs }: Pick<HttpListenerOptions, 'tls' | 'keepAliveMs'>,
  handle: RequestListener,
): ReturnType<typeof createServer> {
  const limits = {
    noDelay: true,
    maxHeaderSize: HTTP_LIMITS.headerBytes,
    headersTimeout: HTTP_LIMITS.headersMs,
    requestTimeout: HTTP_LIMITS.requestMs,
    // It may exceed `headersTimeout`, which does not run between two requests.
    keepAliveTimeout: keepAliveMs,
    connectionsCheckingInterval: HTTP_LIMITS.checkEveryMs,
  }
  const server = tls === undefined ? createServer(limits, handle) : makeTlsServer(tls, limits, handle)
  server.maxHeadersCount = HTTP_LIMITS.headers + 1
  return server
}

function makeTlsServer(
  tls: TlsOptions,
  limits: object,
  handle: RequestListener,
): ReturnType<typeof createServer> {
  const server = createTlsServer(
    {
      ...limits,
      ...serverTlsMaterial(tls),
      handshakeTimeout: HTTP_LIMITS.tlsHandshakeMs,
      requestCert: tls.requireClientCertificate === true,
      rejectUnauthorized: tls.requireClientCertificate === true,
    },
    handle,
  )
  server.on('tlsClientError', refuseTlsClient)
  return server
}
