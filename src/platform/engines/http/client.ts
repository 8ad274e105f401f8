import type { LookupFunction, Socket } from 'node:net'
import { Readable } from 'node:stream'
import type { Dispatcher } from 'undici'
import buildConnector from 'undici/lib/core/connect.js'
import Pool from 'undici/lib/dispatcher/pool.js'
import { LinkedSignal, onAbort, propertyOf } from '../../base/index.ts'
import type { TlsOptions } from '../../host/index.ts'
import { nodeTlsOptions } from '../tls.ts'
import { Connection, type ConnectionRequest, type Dial } from './connection.ts'

/** Renewals of leases should find their connection open. */
const IDLE_MS_DEFAULT = 600_000
/** Silence after which TCP probes the peer, in ms. It finds a dead server behind a watch. */
const TCP_KEEP_ALIVE_MS = 1_000

export interface HttpClientOptions {
  /** Without it, the client speaks plain HTTP. */
  readonly tls?: TlsOptions | undefined
  /** Further requests for one host wait for a free connection. Default: no limit. */
  readonly connectionsMax?: number
  /** Time after which an unused connection is closed, in ms, unless the server announces a shorter one. */
  readonly idleMs?: number
  /** A larger body fails with an error for which `isTooLarge` is true. Default: no limit. */
  readonly responseBytesMax?: number
  readonly lookup?: LookupFunction | undefined
}

export interface HttpRequest {
  readonly method: string
  /** `host:port`. */
  readonly host: string
  /** With its query, percent-encoded. */
  readonly path: string
  readonly headers: Readonly<Record<string, string>>
  /** Bytes are sent as they are, a `URLSearchParams` as a form, and any other object as JSON. */
  readonly body: object | undefined
  /** The client has no timeouts of its own. */
  readonly signal: AbortSignal
  /** Called directly before the request is written. Until then the server cannot have run it. */
  readonly onWrite?: () => void
}

export interface HttpResponse {
  readonly status: number
  /** By lower-case name. A repeated header is a list. */
  readonly headers: Readonly<Record<string, string | string[] | undefined>>
  /** It has no backpressure, so the caller must read it at once. */
  readonly body: Readable
  /** The bytes of the body that have arrived. */
  bytesRead: number
}

/**
 * The HTTP/1.1 client of etcd, Consul, Eureka, Nacos, Spring Cloud and the management API, with keep-alive connections. It
 * never sends a request twice, and an idle connection does not keep the process alive.
 */
export class HttpClient {
  readonly #scheme: 'http' | 'https'
  readonly #options: Pool.Options
  /** By `host:port`. */
  readonly #pools = new Map<string, Pool>()
  readonly #sockets = new Map<Socket, Connection>()
  readonly #requests = new Set<LinkedSignal>()
  #isClosed = false

  constructor({
    tls,
    connectionsMax,
    idleMs = IDLE_MS_DEFAULT,
    responseBytesMax,
    lookup,
  }: HttpClientOptions) {
    const connect = buildConnector({
      ...(tls && nodeTlsOptions(tls)),
      ...(lookup && { lookup }),
      keepAliveInitialDelay: TCP_KEEP_ALIVE_MS,
      timeout: 0,
    })
    const dial: Dial = (connection, target, done) => {
      // The declaration leaves out that the connector returns its socket.
      const socket = connect(target, done) as unknown as Socket
      this.#sockets.set(socket, connection)
      // Node reports a TLS alert without closing the socket, and undici would replace it with "other side closed".
      socket.on('error', () => socket.destroy())
      return socket.once('close', () => this.#sockets.delete(socket))
    }

    this.#scheme = tls === undefined ? 'http' : 'https'
    this.#options = {
      factory: (origin, options) => new Connection(origin, options, dial),
      connections: connectionsMax ?? null,
      // With more, undici would send the requests behind a failed one again.
      pipelining: 1,
      // Both default to five minutes, which would end a quiet watch.
      headersTimeout: 0,
      bodyTimeout: 0,
      keepAliveTimeout: idleMs,
      keepAliveMaxTimeout: idleMs,
      maxResponseSize: responseBytesMax ?? -1,
    }
  }

  /** Resolves when the response headers have arrived. An abort rejects, or fails the body, with the signal's reason. */
  send({ method, host, path, headers, body, signal, onWrite }: HttpRequest): Promise<HttpResponse> {
    return new Promise((resolve, reject) => {
      if (this.#isClosed) throw new Error('the HTTP client was closed')
      signal.throwIfAborted()
      const pool = this.#poolOf(host)
      // This encodes the characters that may not appear in a request line.
      const { pathname, search } = new URL(`http://localhost${path}`)
      const { type, content } = contentOf(body)
      const ended = new LinkedSignal([signal])
      let controller: Dispatcher.DispatchController | undefined
      let response: HttpResponse | undefined

      const end = (): void => {
        this.#requests.delete(ended)
        ended.unlink()
        removeListener()
      }
      const fail = (error: unknown): void => {
        end()
        reject(error)
        response?.body.destroy(error as Error)
      }
      // undici can abort only a request that has a connection.
      const removeListener = onAbort(ended.signal, (reason) => {
        fail(reason)
        controller?.abort(reason as Error)
      })
      this.#requests.add(ended)

      const request: ConnectionRequest = {
        method,
        path: pathname + search,
        headers: { ...(type && { 'content-type': type }), ...headers },
        body: content,
        signal: ended.signal,
      }
      pool.dispatch(request, {
        onRequestStart(started) {
          controller = started
          if (ended.signal.aborted) started.abort(ended.signal.reason)
          else onWrite?.()
        },
        onResponseStart(_, status, responseHeaders) {
          if (status < 200) return
          // The body may fail before the caller reads it, and then reports the error to that reader.
          const stream = new Readable({ read: ignore }).on('error', ignore)
          response = { status, headers: responseHeaders, body: stream, bytesRead: 0 }
          resolve(response)
        },
        onResponseData(_, chunk) {
          response!.bytesRead += chunk.length
          response!.body.push(chunk)
        },
        onResponseEnd() {
          end()
          response!.body.push(null)
        },
        onResponseError: (_, error) => fail(error),
      })
    })
  }

  /** Closes the connections that wait for reuse: after one has timed out, the others are likely to be dead, too. */
  closeIdle(): void {
    for (const [socket, connection] of this.#sockets) if (connection.stats.size === 0) socket.destroy()
  }

  /** Fails the requests in flight, and closes every socket. */
  close(): void {
    this.#isClosed = true
    for (const request of this.#requests) request.abort(new Error('the HTTP client was closed'))
    for (const pool of this.#pools.values()) void pool.destroy()
    for (const socket of this.#sockets.keys()) socket.destroy()
  }

  #poolOf(host: string): Pool {
    const pool = this.#pools.get(host) ?? new Pool(`${this.#scheme}://${host}`, this.#options)
    this.#pools.set(host, pool)
    return pool
  }
}

function ignore(): void {}

function contentOf(body: object | undefined): {
  readonly type?: string
  readonly content: Uint8Array | string | null
} {
  if (body === undefined || body instanceof Uint8Array) return { content: body ?? null }
  if (body instanceof URLSearchParams)
    return { type: 'application/x-www-form-urlencoded', content: String(body) }
  return { type: 'application/json', content: JSON.stringify(body) }
}

export async function readText({ body }: HttpResponse): Promise<string> {
  let text = ''
  for await (const chunk of body.setEncoding('utf8')) text += chunk
  return text
}

/** Reads a response body as one JSON document. */
export async function readJson(response: HttpResponse): Promise<unknown> {
  return JSON.parse(await readText(response))
}

/** True if a response has exceeded `responseBytesMax`. */
export function isTooLarge(error: unknown): boolean {
  return propertyOf(error, 'code') === 'UND_ERR_RES_EXCEEDED_MAX_SIZE'
}
