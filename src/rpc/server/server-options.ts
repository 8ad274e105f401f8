import {
  booleanOption,
  checkFunction,
  checkKnownOptions,
  invalidOption,
  stringOption,
  wholeNumberOption,
} from '../../base/index.ts'
import type { TlsOptions } from '../../host/index.ts'
import type { Registry } from '../../registry/index.ts'
import type { MetricSource } from '../../telemetry/index.ts'
import type { HttpOptions } from '../http/index.ts'
import { type CompressionOptions, resolveCompressionOptions } from '../transport/compression-options.ts'
import type { Authenticate, PrincipalOf } from './auth/authentication.ts'
import type { Authorize } from './auth/authorization.ts'
import type { HandlerFailure } from './call/failure.ts'
import {
  CONNECTION_LIMIT_NAMES,
  type ConnectionLimits,
  type KeepaliveOptions,
  resolveKeepaliveOptions,
} from './connection/connection-limits.ts'
import { resolveServerLimits, type ServerLimits } from './limits.ts'
import type { ProviderOptions } from './provider.ts'
import type { ServerGovernanceOptions } from './provider-governance.ts'

export interface RpcServerOptions
  extends ServerLimits,
    ConnectionLimits,
    KeepaliveOptions,
    ServerGovernanceOptions {
  /** Where to listen. Default 127.0.0.1; anything wider needs client certificates, `authenticate` or `insecure`. */
  readonly host?: string
  /** Default 0, a free port. */
  readonly port?: number
  /** Announces what is provided; without one callers must know the address. */
  readonly registry?: Registry
  /** The host that consumers are told, where it is not `host`, such as behind address translation. */
  readonly advertiseHost?: string
  /** The port that consumers are told. */
  readonly advertisePort?: number
  readonly zone?: string
  readonly tls?: TlsOptions
  readonly insecure?: boolean
  /**
   * Says who each client is, from what it shows in the handshake: `sharedSecrets`, `bearerTokens`, or a function of
   * yours. Default: whom its certificate speaks for, if it has one.
   */
  readonly authenticate?: Authenticate
  /** Whom a certificate speaks for. Default its first URI, else DNS name, e-mail address, common name. */
  readonly principalOf?: PrincipalOf
  /** Asked for every call, before its arguments are decoded. Default: every call may be made. */
  readonly authorize?: Authorize
  /** Compresses bodies for clients that ask for it, too; see the risk in docs/internals/rpc.md. Default off. */
  readonly compression?: CompressionOptions
  /** Whether callers may ask what is provided, by the service `fenbu.Reflection`; `fenbu describe` does. Default true. */
  readonly reflection?: boolean
  /** Opens a door for HTTP-JSON beside the binary protocol, such as `{ port: 8080 }`. Default none. */
  readonly http?: HttpOptions
  /** What the `/metrics` of that door shows beside what the server measures, such as `client.metrics`. Default nothing. */
  readonly metrics?: readonly MetricSource[]
  /** Hears of handlers that failed with an error that is not for callers. Default: a process warning. */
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
]

/** What the provider of a server is made of. Throws `INVALID_OPTION`. */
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
  const { adaptive, shedding, rules } = options
  const compression = resolveCompressionOptions(where, options.compression)
  return {
    limits,
    life: resolveKeepaliveOptions(where, options),
    governance: {
      ...(adaptive !== undefined && { adaptive }),
      ...(shedding !== undefined && { shedding }),
      ...(rules !== undefined && { rules }),
    },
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

/** All zeros, in any form that a resolver takes. */
const WILDCARD = /^(?:0+(?:\.0+){0,3}|[0:]*:[0:]*|::ffff:0\.0\.0\.0)$/i

/** Nobody can call `0.0.0.0`; who listens there says where. */
function checkAdvertisable(where: string, host: unknown): void {
  if (typeof host === 'string' && WILDCARD.test(host))
    throw invalidOption(
      where,
      'advertiseHost',
      undefined,
      `a host that consumers can call, which ${host} is not`,
    )
}
