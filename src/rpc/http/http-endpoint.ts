import type { IncomingMessage, ServerResponse } from 'node:http'
import {
  type Address,
  HttpListener,
  type ListenerCloseOptions,
  type PeerCertificate,
  type TlsOptions,
} from '../../platform/host/index.ts'
import type { Backend, Lifecycle } from './backend.ts'
import { checkContentType } from './body.ts'
import { BodyBudget } from './body-budget.ts'
import { readCallHead } from './call-head.ts'
import { allowOrigin, answerPreflight, checkSameOrigin } from './cors.ts'
import { Exchange, type ExchangeLimits } from './exchange.ts'
import { checkHost, credentialsOf } from './identity.ts'
import { type HttpOptions, type ResolvedHttpOptions, resolveHttpOptions } from './options.ts'
import { reflect } from './reflection.ts'
import { requestInvalid } from './request-invalid.ts'
import { answer, answerJson, answerRefusal } from './response.ts'
import type { ResponseLimits } from './response-limits.ts'

/** Time without a request after which a stopping application closes idle connections, in ms. It outlasts the pauses of a busy proxy. */
const PROXY_QUIET_MS = 300

/** Limits that the endpoint shares with the binary protocol. */
export interface SharedLimits extends ResponseLimits {
  readonly maxFrameBytes: number
  readonly streamStallMs: number
}

/** Serves a provider's services as JSON over HTTP/1.1. `docs/reference/rpc.md` describes the requests. */
export class HttpEndpoint {
  readonly #options: ResolvedHttpOptions
  readonly #backend: Backend
  readonly #lifecycle: Lifecycle
  readonly #limits: ExchangeLimits
  readonly #bodies: BodyBudget
  #listener: HttpListener | undefined

  private constructor(
    options: ResolvedHttpOptions,
    backend: Backend,
    lifecycle: Lifecycle,
    shared: SharedLimits,
  ) {
    this.#lifecycle = lifecycle
    this.#options = options
    this.#backend = backend
    this.#bodies = new BodyBudget(options.maxBodyBytes)
    this.#limits = {
      bodyBytesMax: options.maxBodyBytes,
      answerBytesMax: shared.maxFrameBytes,
      streamStallMs: shared.streamStallMs,
      responseLimits: shared,
    }
  }

  /** Throws OPTION_*, HOST_EXPOSED, HOST_TLS_INVALID, HOST_ADDRESS_IN_USE and HOST_LISTEN_FAILED. */
  static async open(
    given: HttpOptions,
    backend: Backend,
    lifecycle: Lifecycle,
    shared: SharedLimits,
  ): Promise<HttpEndpoint> {
    const options = resolveHttpOptions(given)
    const { host, port, tls, insecure, maxConnections, keepAliveMs } = options
    const endpoint = new HttpEndpoint(options, backend, lifecycle, shared)
    endpoint.#listener = await HttpListener.open(
      {
        host,
        port,
        insecure,
        maxConnections,
        keepAliveMs,
        authenticated: backend.requiresAuthentication,
        ...(tls !== undefined && { tls }),
      },
      (request, response, certificate) => endpoint.#handle(request, response, certificate),
    )
    return endpoint
  }

  get address(): Address {
    return this.#listener!.address
  }

  /** Number of open sockets. */
  get connections(): number {
    return this.#listener!.open
  }

  setTls(tls: TlsOptions): void {
    this.#listener!.setTls(tls)
  }

  /** Closes the port, so that a proxy uses another instance. Open connections end after their next response. */
  stopAccepting(): void {
    void this.#listener!.stopAccepting(PROXY_QUIET_MS)
  }

  close(options: ListenerCloseOptions): Promise<void> {
    return this.#listener!.close(options)
  }

  #handle(
    request: IncomingMessage,
    response: ServerResponse,
    certificate: PeerCertificate | undefined,
  ): void {
    // The `close` event ends the exchange, so errors need no handling here.
    request.on('error', ignore)
    response.on('error', ignore)
    if (this.#backend.draining) response.setHeader('connection', 'close')
    this.#route(request, response, certificate).catch((error: unknown) =>
      answerRefusal(response, error, this.#limits.responseLimits),
    )
  }

  async #route(
    request: IncomingMessage,
    response: ServerResponse,
    certificate: PeerCertificate | undefined,
  ): Promise<void> {
    const url = urlOf(request)
    // Node leaves out the body of the response to HEAD.
    const isRead = request.method === 'GET' || request.method === 'HEAD'
    if (isRead && url.pathname.startsWith('/health')) {
      this.#health(url, response)
      return
    }
    if (!this.#backend.requiresAuthentication && !this.#options.tls?.requireClientCertificate)
      checkHost(request, this.#options)
    const { cors } = this.#options
    const allowed = cors !== undefined && allowOrigin(request, response, cors)
    if (request.method === 'OPTIONS' && allowed) {
      answerPreflight(request, response)
      return
    }
    if (request.method === 'POST' && !allowed) checkSameOrigin(request)
    const principal = await this.#backend.identify(
      credentialsOf(request, certificate),
      this.#options.timeoutMs,
    )
    if (isRead) this.#show(url, response)
    else if (request.method === 'POST') await this.#call(request, response, url, principal)
    else throw methodNotAllowed(request, response)
  }

  async #call(
    request: IncomingMessage,
    response: ServerResponse,
    url: URL,
    principal: string | undefined,
  ): Promise<void> {
    let head = readCallHead(request, url, principal, this.#options.timeoutMs)
    checkContentType(request)

    // The port opens before the services are provided, and a proxy would pass a refusal on to its user.
    if (this.#lifecycle.expects(head)) {
      head = { ...head, timeoutMs: await this.#lifecycle.awaitService(head, head.timeoutMs) }
      if (request.socket.destroyed) return
    }
    await new Exchange(request, response, this.#limits).run(this.#backend, head, this.#bodies)
  }

  /** `/health/live` is the liveness probe. `/health` and `/health/ready` are the readiness probe. */
  #health({ pathname }: URL, response: ServerResponse): void {
    const { live, ready } = this.#lifecycle.health()
    const report = (isUp: boolean, up: string): void => {
      const down = live ? 'draining' : 'failed'
      answerJson(
        response,
        isUp ? 200 : 503,
        JSON.stringify({ status: isUp ? up : down }),
        this.#limits.responseLimits,
      )
    }
    if (pathname === '/health/live') report(live, 'live')
    else if (pathname === '/health' || pathname === '/health/ready') report(ready, 'serving')
    else throw requestInvalid(404, `${pathname}: there are /health, /health/ready and /health/live`)
  }

  #show(url: URL, response: ServerResponse): void {
    const { pathname } = url
    if (pathname === '/' || pathname === '/openapi.json')
      answerJson(response, 200, JSON.stringify(reflect(this.#backend, url)), this.#limits.responseLimits)
    else if (pathname === '/metrics')
      answer(
        response,
        200,
        'text/plain; version=0.0.4; charset=utf-8',
        this.#backend.metrics(),
        this.#limits.responseLimits,
      )
    else {
      response.setHeader('allow', 'POST')
      throw requestInvalid(
        pathname.split('/').length === 3 ? 405 : 404,
        `GET ${pathname}: calls are POST /service/method; GET has /, /openapi.json, /health and /metrics`,
      )
    }
  }
}

/**
 * Accepts only origin-form targets. A proxy and this server could interpret `http://a/b/c` differently, and `//a/b/c`
 * is read as a path.
 */
function urlOf(request: IncomingMessage): URL {
  const { url = '' } = request
  try {
    if (!url.startsWith('/')) throw new TypeError('no path')
    return new URL(`http://localhost${url}`)
  } catch {
    throw requestInvalid(400, `the request target ${JSON.stringify(request.url)} is not a path`)
  }
}

function methodNotAllowed({ method }: IncomingMessage, response: ServerResponse): Error {
  response.setHeader('allow', 'GET, HEAD, POST')
  return requestInvalid(405, `${method}: this server accepts only GET, HEAD and POST`)
}

function ignore(): void {}
