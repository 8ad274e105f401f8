import { withoutCredentials } from '../../base/index.ts'
import { formatAddress, type TlsOptions } from '../../host/index.ts'
import type { EngineCallOptions } from '../engine.ts'
import { engineUrl, invalidEngineUrl } from '../engine-url.ts'
import { parseHosts } from '../hosts.ts'
import { HttpClient } from '../http-client.ts'
import { HttpServers } from '../http-servers.ts'

const PORT_DEFAULT = 8761
const PATH_DEFAULT = '/eureka'
const PARTS = /^eureka:\/\/(?:([^/?#@]*)@)?([^/?#@]+)(\/[^?#]*?)??\/?$/
const CONNECTIONS_MAX = 8

// Not derived from HttpRequest, whose module would make the public declarations need @types/node.
export interface EurekaRequest {
  readonly method: 'GET' | 'POST' | 'PUT' | 'DELETE'
  readonly path: string
  readonly body?: object
  /** The error statuses that are an answer, such as 404 for an object that may be missing. */
  readonly expected?: readonly number[]
}

/** The REST API of Eureka servers. Needs no driver. */
export interface EurekaEngine {
  /** Without credentials. */
  readonly url: string
  /**
   * `path` is relative to the API's root. The body is undefined unless a GET succeeds. Fails with `ENGINE_UNREACHABLE` or
   * `ENGINE_REFUSED`.
   */
  request<Body>(
    request: EurekaRequest,
    options: EngineCallOptions,
  ): Promise<{ readonly status: number; readonly body: Body | undefined }>
  close(): void
}

/** `eureka://user:password@host:port,host:port/eureka`. Requests go to the next server when one does not answer. */
export function openEureka(given: string, tls: TlsOptions | undefined): EurekaEngine {
  const [, login, hosts, root = PATH_DEFAULT] = PARTS.exec(engineUrl(given)) ?? []
  if (hosts === undefined)
    throw invalidEngineUrl(given, 'write eureka://user:password@host:port,host:port/eureka')
  const url = withoutCredentials(given)
  const addresses = parseHosts(hosts, PORT_DEFAULT).map(formatAddress)
  const headers = {
    accept: 'application/json',
    ...(login && { authorization: `Basic ${Buffer.from(decodeURIComponent(login)).toString('base64')}` }),
  }
  // Renewals have a pool of their own, so that they do not wait behind large lists.
  const clients = [new HttpClient(tls, CONNECTIONS_MAX), new HttpClient(tls, CONNECTIONS_MAX)] as const
  const servers = new HttpServers({
    name: 'eureka',
    url,
    hosts: addresses,
    basePath: `${root}/`,
    headers,
    clients,
  })
  return {
    url,
    request({ method, path, body, expected = [] }, options) {
      const read = (status: number, text: string) => {
        if (status === 200 && method === 'GET') return { status, body: JSON.parse(text) }
        if (status === 200 || status === 204 || expected.includes(status)) return { status, body: undefined }
        if (status === 403 && method === 'GET')
          throw new Error('HTTP status 403; a server that has started empty refuses reads for some minutes')
        return undefined
      }
      return servers.request(clients[options.isRenewal ? 1 : 0], { method, path, body }, read, options)
    },
    close: () => servers.close(),
  }
}
