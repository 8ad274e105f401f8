import {
  booleanOption,
  checkKnownOptions,
  stringOption,
  TIMER_MS_MAX,
  wholeNumberOption,
} from '../../base/index.ts'
import { LISTENER_DEFAULTS } from '../../host/index.ts'
import { BodyBudget } from '../../rpc/http/index.ts'
import { createForeignServer, type RpcServer, type RpcServerOptions } from '../../rpc/server/index.ts'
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
  /** Time after which a silent connection is closed, in ms. Default 180 000; Dubbo's consumers ping every minute. */
  readonly keepAliveMs?: number
}

const KEEP_ALIVE_MS_DEFAULT = 180_000

/**
 * Starts a Triple provider for Dubbo consumers, with the registration, governance and telemetry of `createRpcServer`.
 * A service is named by its Java interface, and has no version unless `provide` gives one. There is no TLS and no
 * authentication, so an address other than loopback needs `insecure`.
 */
export async function createDubboServer(options: DubboServerOptions = {}): Promise<RpcServer> {
  const where = 'createDubboServer'
  checkKnownOptions(where, options, [...SHARED_OPTIONS, 'interfaces', 'classes', 'keepAliveMs'])
  const { interfaces: _interfaces, classes: _classes, keepAliveMs, ...serverOptions } = options
  const types = new JavaTypes(where, options)
  const { maxConnections } = LISTENER_DEFAULTS
  const listening = {
    host: stringOption(where, 'host', options.host, '127.0.0.1'),
    port: wholeNumberOption(where, 'port', options.port, 0, 0, 65_535),
    insecure: booleanOption(where, 'insecure', options.insecure, false),
    maxConnections: wholeNumberOption(where, 'maxConnections', options.maxConnections, maxConnections, 1),
    keepAliveMs: wholeNumberOption(where, 'keepAliveMs', keepAliveMs, KEEP_ALIVE_MS_DEFAULT, 1, TIMER_MS_MAX),
  }
  return await createForeignServer(
    where,
    {
      open: (backend, { maxInFlight, maxFrameBytes, maxMessageBytesTotal }) =>
        openTripleEndpoint(
          { ...listening, maxInFlight },
          { backend, types, maxFrameBytes, bodies: new BodyBudget(maxMessageBytesTotal) },
        ),
      provideOptions: (given) => ({ ...given, version: versionOption('provide', given.version) }),
    },
    serverOptions,
  )
}
