import {
  checkKnownOptions,
  checkOptions,
  invalidOption,
  isFenbuError,
  withoutUndefined,
} from '../platform/base/index.ts'
import {
  type CallOptions,
  createForeignClient,
  FOREIGN_CLIENT_OPTIONS,
  type ForeignClientOptions,
  type RpcClient,
  type ServiceOptions,
} from '../rpc/client/index.ts'
import { rpcError } from '../rpc/core/index.ts'
import { withExactJson } from './exact-response.ts'
import { encodeRequest, HttpLink, type HttpRequest, HttpResponse } from './http-link.ts'

/** Options of `createSpringClient`. `registry` comes from `openSpringRegistry`. @interface */
export type SpringClientOptions = ForeignClientOptions

/**
 * Governance of one service. The HTTP method, such as `GET`, takes the place of the method name. `idempotent` defaults
 * to GET, HEAD and OPTIONS. Metadata is sent as headers.
 */
export type SpringServiceOptions = Omit<ServiceOptions, 'version' | 'group' | 'errors' | 'streamTimeoutMs'>

/** The options of the standard `fetch` that apply, and those of a call. */
export interface SpringRequestInit extends Omit<CallOptions, 'streamTimeoutMs' | 'sticky'> {
  /** The HTTP method. Default `GET`. */
  readonly method?: string
  /** An object, a list of pairs, or `Headers`. An object's undefined values are left out. */
  readonly headers?: Readonly<Record<string, string | undefined>> | Iterable<readonly [string, string]>
  /** Any body that `fetch` takes, such as text, bytes, `URLSearchParams` or `FormData`. */
  readonly body?: string | object | null
}

export interface SpringService {
  /**
   * Sends a request to one instance, and resolves with its complete response, whatever the status. A status of 500 or
   * more counts as a failure for the circuit breaker. Redirects are not followed. The response's `json()` returns a
   * `bigint` for an integer that a `number` would round.
   */
  fetch(path: string, init?: SpringRequestInit): Promise<Response>
}

/** A client of the REST routes of Spring Cloud services. */
export interface SpringClient extends Pick<RpcClient, 'status' | 'governance' | 'metrics' | 'close'> {
  /** Does no I/O. */
  service(name: string, options?: SpringServiceOptions): SpringService
  [Symbol.asyncDispose](): Promise<void>
}

type Methods = Record<string, (request: HttpRequest) => Promise<unknown>>

const METHODS = ['GET', 'HEAD', 'OPTIONS', 'POST', 'PUT', 'PATCH', 'DELETE']
const WITHOUT_BODY = [204, 205, 304]

/** Creates a client with the discovery, balancing, breakers, limits and telemetry of `createRpcClient`. */
export function createSpringClient(options: SpringClientOptions): SpringClient {
  checkKnownOptions('createSpringClient', options, FOREIGN_CLIENT_OPTIONS)
  const client = createForeignClient(
    {
      encode: (_service, _method, [request]) => encodeRequest(request as HttpRequest),
      connect: (peer, events, maxFrameBytes) => new HttpLink(peer, events, maxFrameBytes),
    },
    options,
  )
  return {
    service(name, serviceOptions = {}) {
      checkOptions('service', serviceOptions || {}, ['the options of a service'])
      const proxy = client.service<Methods>(name, { idempotent: METHODS.slice(0, 3), ...serviceOptions })
      return {
        async fetch(path, init) {
          const { method = 'GET', headers, body, ...call } = init ?? {}
          const verb = String(method).toUpperCase()
          if (!METHODS.includes(verb)) throw invalidOption('fetch', 'method', method, METHODS.join(', '))
          const request = await requestOf(path, headers, body)
          return await responseOf(proxy.with(call)[verb]!(request))
        },
      }
    },
    get status() {
      return client.status
    },
    get governance() {
      return client.governance
    },
    metrics: client.metrics,
    close: (closeOptions) => client.close(closeOptions),
    [Symbol.asyncDispose]: () => client.close(),
  }
}

async function requestOf(
  path: string,
  headers: SpringRequestInit['headers'],
  body: SpringRequestInit['body'],
): Promise<HttpRequest> {
  if (typeof path !== 'string' || !path.startsWith('/'))
    throw invalidOption('fetch', 'path', path, 'a path such as /stock/1; the registry supplies the host')
  if (Array.isArray(body) || (body && Object.getPrototypeOf(body) === Object.prototype))
    throw invalidOption('fetch', 'body', body, 'text or bytes; serialize an object with JSON.stringify')
  const { pathname, search } = new URL(`http://localhost${path}`)
  // A Response serializes every kind of body as fetch does, and sets its content type.
  const message = new Response(body as string, { headers: headersOf(headers) })
  for (const name of ['content-length', 'transfer-encoding']) message.headers.delete(name)
  const bytes = new Uint8Array(await message.arrayBuffer())
  return { path: pathname + search, headers: Object.fromEntries(message.headers), body: bytes }
}

function headersOf(given: SpringRequestInit['headers']): Headers {
  try {
    // `Headers` would send the text "undefined".
    const entries = given === undefined || Symbol.iterator in given ? given : withoutUndefined(given)
    return new Headers(entries as Record<string, string>)
  } catch {
    // The values may be credentials, so the message shows none.
    throw rpcError(
      'RPC_METADATA_INVALID',
      'fetch: a header has an invalid name, or a value that is not one line of Latin-1; encode it with encodeURIComponent',
    )
  }
}

async function responseOf(call: Promise<unknown>): Promise<Response> {
  const answer = await call.catch((error: unknown) => {
    // An earlier attempt may have wrapped the error once more.
    for (let cause = error; isFenbuError(cause, 'RPC_INTERNAL'); cause = cause.cause)
      if (cause.cause instanceof HttpResponse) return cause.cause
    throw error
  })
  if (answer instanceof HttpResponse) {
    const { status, headers, body } = answer
    const init = { status: Math.min(status, 599), headers }
    return withExactJson(new Response(WITHOUT_BODY.includes(status) ? null : body, init))
  }
  // The substitute of a fallback or a mock.
  if (answer instanceof Response) return answer.clone()
  return answer === undefined ? new Response(null, { status: 204 }) : Response.json(answer)
}
