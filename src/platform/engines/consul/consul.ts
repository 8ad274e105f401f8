import { type BackgroundTask, isFenbuError, withoutCredentials } from '../../base/index.ts'
import { formatAddress, type TlsOptions } from '../../host/index.ts'
import { TaskLog } from '../../telemetry/index.ts'
import { type AccessReason, recordedAccessReason, withAccessReason } from '../access-reason.ts'
import { type Engine, type EngineCallOptions, type EngineHealth, healthOf } from '../engine.ts'
import { engineUrl, invalidEngineUrl } from '../engine-url.ts'
import { closedError, engineError } from '../errors.ts'
import { parseHosts } from '../hosts.ts'
import { HttpClient } from '../http-client.ts'
import { HttpServers, type ReadResponse } from '../http-servers.ts'
import { namespaceOf } from '../namespace.ts'
import { keepQuerying } from './blocking-query.ts'

const PORT_DEFAULT = 8500
const PARTS = /^consul:\/\/(?:([^/?#@]*)@)?([^/?#@]+)(\/[^?#]*)?$/
/** Connections for requests other than blocking queries. By default an agent accepts 200 from one address. */
const CONNECTIONS_MAX = 8
/** Older agents report an unknown check or service with status 500, newer ones with 404. */
const UNKNOWN_ID = /does not have associated TTL|Unknown (?:check|service)/i
/** Paths of single objects. For any other, status 404 means that the server is not Consul. */
const MAY_BE_MISSING = /^(?:kv|agent\/service|agent\/check)\//

/** The permission that each kind of request needs. */
const RIGHTS: readonly (readonly [request: RegExp, right: string])[] = [
  [/^GET kv\//, 'key:read'],
  [/^PUT kv\//, 'key:write'],
  [/^PUT agent\/(?:service|check)\//, 'service:write'],
]

export interface ConsulReply<Body> {
  /** 200; 404 if the object does not exist; 409 if a transaction was rolled back. */
  readonly status: number
  /** Undefined if the response has none, and with status 404. */
  readonly body: Body | undefined
  /** The header `X-Consul-Index`; 0 if there is none. */
  readonly index: bigint
}

/** Consul 1.7 or later, through the HTTP API of its agents. Needs no driver. */
export interface ConsulEngine extends Engine {
  /** The path of the URL, which callers make part of their keys and service names; empty if there is none. */
  readonly namespace: string
  /** `path` is relative to `/v1/`. Fails with `ENGINE_UNREACHABLE` or `ENGINE_REFUSED`. */
  get<Body>(path: string, options?: EngineCallOptions): Promise<ConsulReply<Body>>
  put<Body>(path: string, body: object | undefined, options?: EngineCallOptions): Promise<ConsulReply<Body>>
  /**
   * Repeats a blocking query, and calls the listener with each new index, or with undefined if a change may have been
   * missed. `path` must have a query string. Returns a function that ends the watch.
   */
  watch(path: string, listener: (index: bigint | undefined) => void): () => void
}

/** `consul://token@host:port,host:port/namespace`. Calls go to one agent, and to the next one when it does not answer. */
export function openConsul(url: string, tls?: TlsOptions): ConsulEngine {
  const [, userInfo = '', hosts, path] = PARTS.exec(engineUrl(url)) ?? []
  if (hosts === undefined) throw invalidEngineUrl(url, 'write consul://token@host:port,host:port/namespace')
  // The token may also stand in the place of the password, where tools that mask URLs look for secrets.
  const token = decodeURIComponent(userInfo.slice(userInfo.indexOf(':') + 1))
  if (!/^[\x21-\x7e]*$/.test(token))
    throw invalidEngineUrl(url, 'the ACL token has characters other than printable ASCII')
  const addresses = parseHosts(hosts, PORT_DEFAULT).map(formatAddress)
  return new Consul(withoutCredentials(url), addresses, namespaceOf(url, path), token, tls)
}

class Consul implements ConsulEngine {
  readonly name = 'consul'
  readonly url: string
  readonly namespace: string
  readonly #agents: HttpServers
  readonly #calls: HttpClient
  /** Blocking queries hold their connections for long, so they have a pool of their own. */
  readonly #queries: HttpClient
  readonly #renewals: HttpClient
  readonly #watches = new Set<BackgroundTask>()

  constructor(url: string, hosts: readonly string[], namespace: string, token: string, tls?: TlsOptions) {
    this.url = url
    this.namespace = namespace
    this.#calls = new HttpClient(tls, CONNECTIONS_MAX)
    this.#renewals = new HttpClient(tls, CONNECTIONS_MAX)
    this.#queries = new HttpClient(tls)
    const headers = token === '' ? {} : { 'x-consul-token': token }
    const clients = [this.#calls, this.#renewals, this.#queries]
    this.#agents = new HttpServers({
      name: this.name,
      url,
      hosts,
      basePath: '/v1/',
      headers,
      clients,
      accessReasonOf,
    })
  }

  get<Body>(path: string, options?: EngineCallOptions): Promise<ConsulReply<Body>> {
    return this.#request(this.#calls, 'GET', path, undefined, options)
  }

  put<Body>(path: string, body: object | undefined, options?: EngineCallOptions): Promise<ConsulReply<Body>> {
    return this.#request(options?.isRenewal ? this.#renewals : this.#calls, 'PUT', path, body, options)
  }

  watch(path: string, listener: (index: bigint | undefined) => void): () => void {
    if (this.#agents.isClosed) throw closedError(this.url)
    const query = async (parameters: string, options: EngineCallOptions): Promise<bigint> =>
      (await this.#request(this.#queries, 'GET', `${path}&${parameters}`, undefined, options)).index
    const watch = keepQuerying(query, listener, new TaskLog(`watch on ${this.url}`))
    this.#watches.add(watch)
    return () => {
      this.#watches.delete(watch)
      void watch.stop()
    }
  }

  /** Reads from the catalog, which needs a leader and fails for an unknown token. */
  async ready(options?: EngineCallOptions): Promise<void> {
    await this.get('health/service/fenbu-probe', options)
  }

  async version(options?: EngineCallOptions): Promise<string> {
    const { body } = await this.get<{ readonly Config?: { readonly Version?: string } }>(
      'agent/self',
      options,
    )
    return `Consul ${body?.Config?.Version ?? 'of unknown version'}`
  }

  health(options?: EngineCallOptions): Promise<EngineHealth> {
    return healthOf(() => this.ready(options))
  }

  async close(): Promise<void> {
    for (const watch of this.#watches) void watch.stop()
    this.#agents.close()
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  #request<Body>(
    client: HttpClient,
    method: 'GET' | 'PUT',
    path: string,
    body: object | undefined,
    options: EngineCallOptions | undefined,
  ): Promise<ConsulReply<Body>> {
    const read: ReadResponse<ConsulReply<Body>> = (status, text, headers) => {
      const index = BigInt(String(headers['x-consul-index'] ?? 0))
      if (status === 200 || status === 409)
        return { status, index, body: text === '' ? undefined : JSON.parse(text) }
      const isMissing = status === 404 || (status === 500 && UNKNOWN_ID.test(text))
      return isMissing && MAY_BE_MISSING.test(path) ? { status: 404, index, body: undefined } : undefined
    }
    return this.#agents
      .request(client, { method, path, body }, read, options)
      .catch((error: unknown) => Promise.reject(withMissingRight(error, method, path)))
  }
}

/** Consul gives the same status to a valid token that lacks one permission. */
function accessReasonOf(status: number, text: string): AccessReason | undefined {
  if (status !== 403) return undefined
  return text.includes('ACL not found') ? 'unknown-token' : 'token-denied'
}

/** Older versions of Consul do not say which permission a token lacks. */
function withMissingRight(error: unknown, method: string, path: string): unknown {
  const right = RIGHTS.find(([request]) => request.test(`${method} ${path}`))?.[1]
  if (right === undefined || !isFenbuError(error) || recordedAccessReason(error) !== 'token-denied')
    return error
  const message = error.message.replace(/Permission denied/, `$&; the token needs ${right}`)
  return message === error.message
    ? error
    : withAccessReason(engineError('ENGINE_REFUSED', message), 'token-denied')
}
