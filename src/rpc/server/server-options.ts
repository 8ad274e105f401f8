import {
  booleanOption,
  checkFunction,
  checkKnownOptions,
  invalidOption,
  stringOption,
  wholeNumberOption,
} from '../../platform/base/index.ts'
import type { TlsOptions } from '../../platform/host/index.ts'
import type { MetricSource } from '../../platform/telemetry/index.ts'
import type { Registry } from '../../registry/index.ts'
import type { HttpOptions } from '../http/index.ts'
import { interceptorsOption } from '../interceptor-chain.ts'
import { type CompressionOptions, resolveCompressionOptions } from '../transport/compression-options.ts'
import { WILDCARD } from './advertised-address.ts'
import type { Authenticate, PrincipalOf } from './auth/authentication.ts'
import type { Authorize } from './auth/authorization.ts'
import type { HandlerFailure } from './call/failure.ts'
import type { ProviderInterceptor } from './call/interceptors.ts'
import {
  CONNECTION_LIMIT_NAMES,
  type ConnectionLimits,
  type KeepaliveOptions,
  resolveKeepaliveOptions,
} from './connection/connection-limits.ts'
import { resolveServerLimits, type ServerLimits } from './limits.ts'
import type { ProviderOptions } from './provider.ts'
import type { ServerGovernanceOptions } from './provider-governance.ts'

/** Options of `createRpcServer`. */
export interface RpcServerOptions
  extends ServerLimits,
    ConnectionLimits,
    KeepaliveOptions,
    ServerGovernanceOptions {
  /**
   * Address to listen on. Default 127.0.0.1. A non-loopback address needs client certificates, `authenticate` or
   * `insecure`.
   */
  readonly host?: string
  /** Default 0, a free port. Each worker of `node:cluster` gets its own; they share any other port. */
  readonly port?: number
  /** The registry in which services are registered. Without one, callers must know the address. */
  readonly registry?: Registry
  /** The host to register if it differs from `host`, such as behind NAT or in a container. */
  readonly advertiseHost?: string
  /** The port to register if it differs from the listening port. */
  readonly advertisePort?: number
  /** The availability zone to register, for zone-aware routing. Default none. */
  readonly zone?: string
  /** Serves TLS. Default none. */
  readonly tls?: TlsOptions
  /** Allows a non-loopback address without authentication. Default false. */
  readonly insecure?: boolean
  /**
   * Returns the principal of each client from its credentials: `sharedSecrets`, `bearerTokens` or your own function.
   * Default: the principal of its certificate, if it has one.
   */
  readonly authenticate?: Authenticate
  /** Maps a certificate to a principal. Default: its first URI, else DNS name, e-mail address or common name. */
  readonly principalOf?: PrincipalOf
  /** Checks every call before its arguments are decoded. By default all calls are allowed. */
  readonly authorize?: Authorize
  /** Functions around every handler, the first one outermost. Default none. */
  readonly interceptors?: readonly ProviderInterceptor[]
  /** Compresses messages if the client also enables it. Default off. See the security note in docs/internals/rpc.md. */
  readonly compression?: CompressionOptions
  /**
   * Enables `fenbu.Reflection` and `fenbu.Statistics`, which `fenbu describe` and the console use, and `GET /` and
   * `GET /openapi.json` of the HTTP endpoint. Default true.
   */
  readonly reflection?: boolean
  /** Opens an HTTP-JSON endpoint in addition to the binary protocol, such as `{ port: 8080 }`. Default none. */
  readonly http?: HttpOptions
  /** Additional sources for that endpoint's `/metrics`, such as `client.metrics`. Default none. */
  readonly metrics?: readonly MetricSource[]
  /** Receives handler errors that are hidden from callers. By default they become process warnings. */
  readonly onHandlerFailure?: (failure: HandlerFailure) => void
}

const KNOWN: readonly (keyof RpcServerOptions)[] = [
  'host',
  'port',
  'registry',
  'advertiseHost',
  'advertisePort',
  'zone',
  'tls',
  'insecure',
  'authenticate',
  'principalOf',
  'authorize',
  'interceptors',
  'compression',
  'reflection',
  'http',
  'metrics',
  'onHandlerFailure',
  'maxInFlight',
  'maxInFlightTotal',
  'maxArgumentBytesTotal',
  'maxMessageBytesTotal',
  'maxFrameBytes',
  'streamStallMs',
  ...CONNECTION_LIMIT_NAMES,
  'adaptive',
  'shedding',
  'rules',
  'limitStore',
]

/** Validates the server options and selects those of the provider. Throws `OPTION_INVALID` or `OPTION_UNKNOWN`. */
export function resolveProviderOptions(where: string, options: RpcServerOptions): ProviderOptions {
  checkKnownOptions(where, options, KNOWN)
  const { advertiseHost, advertisePort, zone, registry } = options
  if (registry !== undefined && typeof registry?.register !== 'function')
    throw invalidOption(where, 'registry', registry, 'a registry, such as that of openRegistry(url)')
  for (const [name, text] of Object.entries({ advertiseHost, zone }))
    if (text !== undefined) stringOption(where, name, text, '')
  wholeNumberOption(where, 'advertisePort', advertisePort, 0, 0, 65_535)
  if (registry !== undefined && advertiseHost === undefined) checkAdvertisable(where, options.host)
  const limits = resolveServerLimits(where, options)
  const hooks = hooksOf(where, options)
  const { adaptive, shedding, rules, limitStore } = options
  const compression = resolveCompressionOptions(where, options.compression)
  return {
    limits,
    life: resolveKeepaliveOptions(where, options),
    governance: {
      ...(adaptive !== undefined && { adaptive }),
      ...(shedding !== undefined && { shedding }),
      ...(rules !== undefined && rules !== null && { rules }),
      ...(limitStore !== undefined && { limitStore }),
    },
    interceptors: interceptorsOption(where, options.interceptors),
    metrics: metricsOf(where, options.metrics),
    reflection: booleanOption(where, 'reflection', options.reflection, true),
    ...(compression !== undefined && { compression }),
    ...hooks,
  }
}

function metricsOf(where: string, metrics: readonly MetricSource[] = []): readonly MetricSource[] {
  if (!Array.isArray(metrics) || metrics.some((source) => typeof source !== 'function'))
    throw invalidOption(where, 'metrics', metrics, 'a list of sources, such as [client.metrics]')
  return metrics
}

function hooksOf(
  where: string,
  { authenticate, principalOf, authorize, onHandlerFailure }: RpcServerOptions,
): Pick<RpcServerOptions, 'authenticate' | 'principalOf' | 'authorize' | 'onHandlerFailure'> {
  for (const [name, hook] of Object.entries({ authenticate, principalOf, authorize, onHandlerFailure }))
    if (hook !== undefined) checkFunction(where, name, hook)
  return {
    ...(authenticate !== undefined && { authenticate }),
    ...(principalOf !== undefined && { principalOf }),
    ...(authorize !== undefined && { authorize }),
    ...(onHandlerFailure !== undefined && { onHandlerFailure }),
  }
}

/** Consumers cannot connect to `0.0.0.0`, so a server that listens there needs `advertiseHost`. */
function checkAdvertisable(where: string, host: unknown): void {
  if (typeof host === 'string' && WILDCARD.test(host))
    throw invalidOption(
      where,
      'advertiseHost',
      undefined,
      `a host that consumers can call, which ${host} is not`,
    )
}
