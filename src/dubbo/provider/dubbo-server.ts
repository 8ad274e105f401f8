import {
  booleanOption,
  checkKnownOptions,
  stringOption,
  TIMER_MS_MAX,
  wholeNumberOption,
  withoutUndefined,
} from '../../platform/base/index.ts'
import { LISTENER_DEFAULTS } from '../../platform/host/index.ts'
import { warn } from '../../platform/telemetry/index.ts'
import type { Metadata } from '../../rpc/core/index.ts'
import { BodyBudget } from '../../rpc/http/index.ts'
import { createForeignServer, type RpcServer, type RpcServerOptions } from '../../rpc/server/index.ts'
import { TOKEN_METADATA, tokenOption } from '../token.ts'
import { type JavaTypeOptions, JavaTypes } from '../types/java-types.ts'
import { versionOption } from '../versions.ts'
import { openTripleEndpoint } from './triple-endpoint.ts'

const SHARED_OPTIONS = [
  'host',
  'port',
  'registry',
  'advertiseHost',
  'advertisePort',
  'zone',
  'insecure',
  'authorize',
  'interceptors',
  'onHandlerFailure',
  'maxConnections',
  'maxInFlight',
  'maxInFlightTotal',
  'maxArgumentBytesTotal',
  'maxMessageBytesTotal',
  'maxFrameBytes',
  'adaptive',
  'shedding',
  'rules',
  'limitStore',
] as const

/** Options of `createDubboServer`. `registry` comes from `openDubboRegistry`. */
export interface DubboServerOptions
  extends Pick<RpcServerOptions, (typeof SHARED_OPTIONS)[number]>,
    JavaTypeOptions {
  /** Time after which a silent connection is closed, in ms. Default 180,000; Dubbo's consumers ping every minute. */
  readonly keepAliveMs?: number
  /**
   * Time for which `close` and `withdraw` keep serving after they have deregistered, in ms. If it is too short, calls of
   * Java consumers fail. Default: until all Java consumers have disconnected, at most 6,000; 0 without a registry.
   */
  readonly drainDelayMs?: number
  /**
   * Dubbo's `token`: a text, or true for a random one. It is published in the registry, and calls without it are
   * refused. Default none.
   */
  readonly token?: string | boolean
}

const KEEP_ALIVE_MS_DEFAULT = 180_000

/**
 * Starts a Triple provider for Dubbo consumers, with the registration, governance and telemetry of `createRpcServer`.
 * A service is named by its Java interface, and has no version unless `provide` gives one. There is no TLS, so
 * an address other than loopback needs `insecure`.
 */
export async function createDubboServer(options: DubboServerOptions = {}): Promise<RpcServer> {
  const where = 'createDubboServer'
  checkKnownOptions(where, options, [
    ...SHARED_OPTIONS,
    'interfaces',
    'classes',
    'keepAliveMs',
    'drainDelayMs',
    'token',
  ])
  const {
    interfaces: _interfaces,
    classes: _classes,
    keepAliveMs,
    drainDelayMs: _drainDelayMs,
    token: _token,
    ...serverOptions
  } = options
  const types = new JavaTypes(where, options)
  const token = tokenOption(where, options.token)
  const { maxConnections } = LISTENER_DEFAULTS
  const listening = {
    host: stringOption(where, 'host', options.host, '127.0.0.1'),
    port: wholeNumberOption(where, 'port', options.port, 0, 0, 65_535),
    insecure: booleanOption(where, 'insecure', options.insecure, false),
    maxConnections: wholeNumberOption(where, 'maxConnections', options.maxConnections, maxConnections, 1),
    keepAliveMs: wholeNumberOption(where, 'keepAliveMs', keepAliveMs, KEEP_ALIVE_MS_DEFAULT, 1, TIMER_MS_MAX),
    drainDelayMs: drainDelayOption(where, options),
  }
  return await createForeignServer(
    where,
    {
      open: (backend, { maxInFlight, maxFrameBytes, maxMessageBytesTotal }) =>
        openTripleEndpoint(
          { ...listening, maxInFlight },
          { backend, types, maxFrameBytes, token, bodies: new BodyBudget(maxMessageBytesTotal) },
        ),
      provideOptions: (given) => ({
        ...given,
        version: versionOption('provide', given.version),
        metadata: announcedMetadata(withoutUndefined(given.metadata ?? {}), token),
      }),
    },
    serverOptions,
  )
}

/** Without a registry there is no deregistration that consumers could learn of, so the default delay would not help. */
function drainDelayOption(where: string, { drainDelayMs, registry }: DubboServerOptions): number | undefined {
  if (drainDelayMs === undefined && registry !== undefined) return undefined
  return wholeNumberOption(where, 'drainDelayMs', drainDelayMs, 0, 0, TIMER_MS_MAX)
}

/** Other metadata than the tag is not published, because Java would read a key such as `cluster` as a setting. */
function announcedMetadata(given: Metadata | undefined, token: string | undefined): Metadata {
  const dropped = Object.keys(given ?? {}).filter((key) => key !== 'tag' && key !== 'idempotent')
  if (dropped.length > 0)
    warn(
      `Dubbo's registry does not get the metadata ${dropped.join(', ')}; name a lane with the key tag, and set a token with the server's option`,
      { type: 'FenbuDubbo' },
    )
  const { [TOKEN_METADATA]: _unchecked, ...metadata } = given ?? {}
  return token === undefined ? metadata : { ...metadata, [TOKEN_METADATA]: token }
}
