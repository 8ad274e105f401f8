import {
  booleanOption,
  checkKnownOptions,
  invalidOption,
  stringOption,
  wholeNumberOption,
} from '../../platform/base/index.ts'
import { checkServerTls, type TlsOptions } from '../../platform/host/index.ts'
import { TIMEOUT_MS_MAX } from '../core/index.ts'

/** The web origins that may call the endpoint from a browser. */
export interface CorsOptions {
  /** Such as `https://shop.example`, whose pages may also send cookies. `*` allows any other origin, but never with credentials. */
  readonly origins: readonly string[]
}

/** Options of the HTTP-JSON endpoint, which serves the same services to curl, browsers and other languages. */
export interface HttpOptions {
  /**
   * Address to listen on. Default 127.0.0.1. A non-loopback address needs client certificates, the server's
   * `authenticate`, or `insecure`.
   */
  readonly host?: string
  /** Default 0, a free port. */
  readonly port?: number
  /** Serves HTTPS. Default none. */
  readonly tls?: TlsOptions
  /** Allows a non-loopback address without authentication. Default false. */
  readonly insecure?: boolean
  /** Origins that may call from a browser. Default none. */
  readonly cors?: CorsOptions
  /**
   * Allowed `Host` names besides loopback names and `host`. Without authentication, requests for other names are
   * rejected, which prevents DNS rebinding.
   */
  readonly hosts?: readonly string[]
  /** Timeout of calls that send none, in ms. Default 10,000. */
  readonly timeoutMs?: number
  /**
   * Maximum size of a request body, in bytes. Default 1 MiB. The bodies being received may have 64 MiB together, or 16
   * times this size if that is more.
   */
  readonly maxBodyBytes?: number
  /** Maximum number of sockets; further ones are closed at once. One peer may use a quarter. Default 1,000. */
  readonly maxConnections?: number
  /**
   * Time after which an idle connection is closed, in ms. Default 75,000. Too small: a load balancer with a longer idle
   * timeout sends requests on connections that are being closed, and answers 502.
   */
  readonly keepAliveMs?: number
}

export interface ResolvedHttpOptions {
  readonly host: string
  readonly port: number
  readonly tls: TlsOptions | undefined
  readonly insecure: boolean
  readonly cors: CorsOptions | undefined
  readonly hosts: readonly string[]
  readonly timeoutMs: number
  readonly maxBodyBytes: number
  readonly maxConnections: number
  readonly keepAliveMs: number
}

const HTTP_DEFAULTS: ResolvedHttpOptions = {
  host: '127.0.0.1',
  port: 0,
  tls: undefined,
  insecure: false,
  cors: undefined,
  hosts: [],
  timeoutMs: 10_000,
  maxBodyBytes: 1024 * 1024,
  maxConnections: 1_000,
  keepAliveMs: 75_000,
}

const GIB = 1024 * 1024 * 1024

/** Throws OPTION_UNKNOWN and OPTION_INVALID. */
export function resolveHttpOptions(options: HttpOptions): ResolvedHttpOptions {
  const where = 'http'
  if (typeof options !== 'object' || options === null)
    throw invalidOption('createRpcServer', where, options, 'an object such as { port: 8080 }')
  const d = HTTP_DEFAULTS
  checkKnownOptions(where, options, Object.keys(d))
  const number = (
    name: 'port' | 'timeoutMs' | 'maxBodyBytes' | 'maxConnections' | 'keepAliveMs',
    min: number,
    max: number,
  ): number => wholeNumberOption(where, name, options[name], d[name], min, max)
  const { cors, hosts = d.hosts } = options
  if (cors !== undefined && !isTexts(cors?.origins))
    throw invalidOption(where, 'cors', cors, 'an object such as { origins: ["https://shop.example"] }')
  if (!isTexts(hosts)) throw invalidOption(where, 'hosts', hosts, 'an array of names')
  if (options.tls) checkServerTls(options.tls, 'http.tls')
  return {
    host: stringOption(where, 'host', options.host, d.host),
    port: number('port', 0, 65_535),
    tls: options.tls ?? undefined,
    insecure: booleanOption(where, 'insecure', options.insecure, d.insecure),
    cors,
    hosts: hosts.map((name) => name.toLowerCase()),
    timeoutMs: number('timeoutMs', 1, TIMEOUT_MS_MAX),
    maxBodyBytes: number('maxBodyBytes', 1, GIB),
    maxConnections: number('maxConnections', 1, 1_000_000),
    keepAliveMs: number('keepAliveMs', 1, TIMEOUT_MS_MAX),
  }
}

function isTexts(value: unknown): value is readonly string[] {
  return Array.isArray(value) && value.every((text) => typeof text === 'string')
}
