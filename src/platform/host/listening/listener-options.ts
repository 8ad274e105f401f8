import {
  booleanOption,
  checkKnownOptions,
  invalidOption,
  stringOption,
  wholeNumberOption,
} from '../../base/index.ts'
import { isLoopback } from '../address.ts'
import {
  type ConnectionOptions,
  type ResolvedConnectionOptions,
  resolveConnectionOptions,
} from '../connection/options.ts'
import { hostError } from '../errors.ts'
import type { TlsOptions } from '../tls.ts'
import { peerShareOf } from './admission.ts'
import type { Service, SocketService } from './service.ts'

export interface ListenerOptions {
  /** Default 127.0.0.1. Anything wider needs client certificates, `authenticated`, or `insecure`. */
  readonly host?: string
  /** 0 chooses a free port. */
  readonly port: number
  /** Several services share the port if each of them `recognises` its own first bytes. */
  readonly services: readonly Service[]
  /** One more protocol on the port, whose server reads the socket itself. */
  readonly socketService?: SocketService
  readonly tls?: TlsOptions
  /** The services authenticate every peer themselves. Default false. */
  readonly authenticated?: boolean
  /** Listen beyond this machine without authentication. Default false. */
  readonly insecure?: boolean
  /**
   * Sockets above this are closed at once, as are those beyond three quarters of the descriptors that the
   * process may have. Services with `acceptReserved` share 64 more. Default 10,000.
   */
  readonly maxConnections?: number
  /**
   * Sockets of one peer (an IPv4 address or an IPv6 /64 network) above this are closed at once. Default a quarter of
   * `maxConnections`, or of the sockets that there are descriptors for if these are fewer: one peer cannot shut out the
   * others. Too small refuses clients behind one NAT.
   */
  readonly maxConnectionsPerPeer?: number
  readonly connection?: ConnectionOptions
}

export interface ResolvedListenerOptions {
  readonly host: string
  readonly port: number
  readonly services: readonly Service[]
  readonly socketService: SocketService | undefined
  readonly tls: TlsOptions | undefined
  readonly maxConnections: number
  readonly maxConnectionsPerPeer: number
  readonly connection: ResolvedConnectionOptions
}

export const LISTENER_DEFAULTS: { readonly host: string; readonly maxConnections: number } = {
  host: '127.0.0.1',
  maxConnections: 10_000,
}

const WHERE = 'listener'
const NAMES: readonly (keyof ListenerOptions)[] = [
  'host',
  'port',
  'services',
  'socketService',
  'tls',
  'authenticated',
  'insecure',
  'maxConnections',
  'maxConnectionsPerPeer',
  'connection',
]

export function resolveListenerOptions(options: ListenerOptions): ResolvedListenerOptions {
  checkKnownOptions(WHERE, options, NAMES)
  const host = stringOption(WHERE, 'host', options.host, LISTENER_DEFAULTS.host)
  checkExposure(host, options)
  const { maxConnections: given, maxConnectionsPerPeer: perPeer } = options
  const maxConnections = wholeNumberOption(
    WHERE,
    'maxConnections',
    given,
    LISTENER_DEFAULTS.maxConnections,
    1,
  )
  return {
    host,
    // There is no default port, so undefined is invalid.
    port: wholeNumberOption(WHERE, 'port', options.port ?? null, 0, 0, 65_535),
    services: servicesOption(options.services),
    socketService: options.socketService,
    tls: options.tls,
    maxConnections,
    maxConnectionsPerPeer: wholeNumberOption(
      WHERE,
      'maxConnectionsPerPeer',
      perPeer,
      peerShareOf(maxConnections),
      1,
    ),
    connection: resolveConnectionOptions(options.connection),
  }
}

function servicesOption(services: readonly Service[]): readonly Service[] {
  if (!Array.isArray(services) || services.length === 0)
    throw invalidOption(WHERE, 'services', services, 'at least one service')
  const mute = services.find((service) => services.length > 1 && service.recognises === undefined)
  if (mute !== undefined)
    throw invalidOption(
      WHERE,
      'services',
      services,
      `several services on one port, each with recognises(); ${mute.protocol.name} has none`,
    )
  return services
}

/** Throws HOST_EXPOSED for a listener beyond loopback without authentication, unless `insecure` is set. */
export function checkExposure(
  host: string,
  options: Pick<ListenerOptions, 'tls' | 'authenticated' | 'insecure'>,
): void {
  const insecure = booleanOption(WHERE, 'insecure', options.insecure, false)
  const authenticated = booleanOption(WHERE, 'authenticated', options.authenticated, false)
  const isMutual = booleanOption(
    'tls',
    'requireClientCertificate',
    options.tls?.requireClientCertificate,
    false,
  )
  if (isLoopback(host) || insecure || authenticated || isMutual) return

  throw hostError(
    'HOST_EXPOSED',
    `refusing to listen on ${host}: nothing authenticates the peers. Listen on 127.0.0.1, require client certificates (--tls-ca) or authentication (--users), or allow it with insecure: true (--insecure)`,
  )
}
