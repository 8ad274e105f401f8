import type { BalancerName, LimitStore, RuleSource } from '../../governance/index.ts'
import {
  BALANCER_DEFAULT,
  BALANCER_NAMES,
  CALL_TIMEOUT_MS_DEFAULT,
  checkLocalRules,
  limitStoreOption,
  RETRIES_DEFAULT,
  RETRIES_MAX,
} from '../../governance/internal.ts'
import {
  booleanOption,
  checkFunction,
  checkKnownOptions,
  checkRecord,
  invalidOption,
  oneOfOption,
  stringOption,
  TIMER_MS_MAX,
  textsOption,
  wholeNumberOption,
  withoutUndefined,
} from '../../platform/base/index.ts'
import type { CodecName } from '../../platform/bytes/codec/index.ts'
import { checkClientTls, type TlsOptions } from '../../platform/host/index.ts'
import { ignoredMembers } from '../../platform/step/shared.ts'
import { UserHook } from '../../platform/telemetry/index.ts'
import type { Registry } from '../../registry/index.ts'
import {
  type AnyErrorDefinition,
  encodeMetadata,
  IDEMPOTENCY_KEY,
  type Metadata,
  STREAM_TIMEOUT_KEY,
  STREAM_TIMEOUT_MS_DEFAULT,
  STREAM_TIMEOUT_MS_MAX,
  TAG_KEY,
  TIMEOUT_MS_MAX,
  VersionRange,
} from '../core/index.ts'
import type { LocalServer } from '../in-process.ts'
import { type Interceptor, interceptorsOption } from '../interceptor-chain.ts'
import {
  type CompressionOptions,
  type ResolvedCompressionOptions,
  resolveCompressionOptions,
} from '../transport/compression-options.ts'
import { ErrorDeserializer } from './call/error-deserializer.ts'
import { type ClientCredentials, checkCredentials } from './connection/credentials.ts'
import type { CallTrace } from './monitoring/call-trace.ts'
import {
  defaultChoices,
  POLICY_CHOICES,
  type PolicyChoices,
  resolveChoices,
  type ServiceChoices,
} from './policy-options.ts'

/** Options of `createRpcClient`. */
export interface RpcClientOptions {
  /** The registry that lists the instances of services. */
  readonly registry: Registry
  /** Default call timeout, in ms. Default 1,000; 1 to 86,400,000. */
  readonly timeoutMs?: number
  /** Default maximum lifetime of an open stream, in ms. Default 3,600,000 (one hour); 1 to 86,400,000. */
  readonly streamTimeoutMs?: number
  /** Default `messagepack`. `json` is readable in packet captures, but carries fewer types. */
  readonly codec?: CodecName
  /** Timeout for TCP, TLS and HELLO together, in ms. Default 5,000. */
  readonly connectTimeoutMs?: number
  /** Idle time after which the client sends a PING, in ms. Default 30,000. */
  readonly keepaliveMs?: number
  /** Time to wait for any response to a PING before closing the connection, in ms. Default 5,000. */
  readonly keepaliveTimeoutMs?: number
  /** Maximum message size in either direction, in bytes. Default 4 MiB. */
  readonly maxFrameBytes?: number
  /**
   * Maximum number of calls that wait for a connection to one address, or for the first instance list of one service.
   * Default 1,024. Further calls fail with `RPC_QUEUE_FULL`.
   */
  readonly maxQueued?: number
  /** Connects over TLS. Default none. */
  readonly tls?: TlsOptions
  /**
   * The RPC server of this process, or a function that returns it once it exists. Calls to its services bypass the
   * network but otherwise behave the same: arguments are copied and the client authenticates. A server that requests
   * client certificates is still called over TLS. Default none.
   */
  readonly server?: LocalServer | (() => LocalServer | undefined) | false
  /** Source of governance rules, which apply as soon as they change. Default none. The client does not close it. */
  readonly rules?: RuleSource
  /** The store of the rate limits that are `shared`. Default none. The client does not close it. */
  readonly limitStore?: LimitStore
  /** Credentials for servers that require authentication. Default none. */
  readonly credentials?: ClientCredentials
  /** Compresses messages if the server also enables it. Default off. See the security note in docs/internals/rpc.md. */
  readonly compression?: CompressionOptions
  /** Functions around every call, the first one outermost. Default none. */
  readonly interceptors?: readonly ClientInterceptor[]
  /**
   * Receives the trace of every finished call. Without it no trace is built. Its first error becomes a process warning.
   */
  readonly onCallTrace?: (trace: CallTrace) => void
}

/** The client options that also apply to a foreign protocol. */
export const FOREIGN_CLIENT_OPTIONS = [
  'registry',
  'timeoutMs',
  'connectTimeoutMs',
  'keepaliveMs',
  'keepaliveTimeoutMs',
  'maxFrameBytes',
  'maxQueued',
  'rules',
  'limitStore',
  'interceptors',
  'onCallTrace',
] as const

export type ForeignClientOptions = Pick<RpcClientOptions, (typeof FOREIGN_CLIENT_OPTIONS)[number]>

export interface ResolvedClientOptions {
  readonly timeoutMs: number
  readonly streamTimeoutMs: number
  readonly codec: CodecName
  readonly connectTimeoutMs: number
  readonly keepaliveMs: number
  readonly keepaliveTimeoutMs: number
  readonly maxFrameBytes: number
  readonly maxQueued: number
  readonly tls: TlsOptions | undefined
  readonly server: () => LocalServer | undefined
  readonly rules: RuleSource | undefined
  readonly limitStore: LimitStore | undefined
  readonly credentials: ClientCredentials | undefined
  readonly compression: ResolvedCompressionOptions | undefined
  readonly interceptors: readonly ClientInterceptor[]
  readonly onCallTrace: ((trace: CallTrace) => void) | undefined
}

/** Default values of `RpcClientOptions`. */
export const CLIENT_DEFAULTS: Omit<
  ResolvedClientOptions,
  'tls' | 'server' | 'rules' | 'limitStore' | 'credentials' | 'compression' | 'interceptors' | 'onCallTrace'
> = {
  timeoutMs: CALL_TIMEOUT_MS_DEFAULT,
  streamTimeoutMs: STREAM_TIMEOUT_MS_DEFAULT,
  codec: 'messagepack',
  connectTimeoutMs: 5_000,
  keepaliveMs: 30_000,
  keepaliveTimeoutMs: 5_000,
  maxFrameBytes: 4 * 1024 * 1024,
  maxQueued: 1024,
}

export function resolveClientOptions(options: RpcClientOptions): ResolvedClientOptions {
  const where = 'createRpcClient'
  checkKnownOptions(where, options, [
    ...Object.keys(CLIENT_DEFAULTS),
    'registry',
    'tls',
    'server',
    'rules',
    'limitStore',
    'credentials',
    'compression',
    'interceptors',
    'onCallTrace',
  ])
  if (typeof options.registry?.watch !== 'function')
    throw invalidOption(
      where,
      'registry',
      options.registry,
      "a registry, such as await openRegistry('fenbu://localhost') of fenbu/registry",
    )
  if (options.onCallTrace !== undefined) checkFunction(where, 'onCallTrace', options.onCallTrace)
  if (options.tls !== undefined) checkClientTls(options.tls)
  if (options.rules !== undefined && typeof options.rules?.subscribe !== 'function')
    throw invalidOption(where, 'rules', options.rules, 'a source of rules, such as rulesFromFile(...)')
  checkLocalRules(options.rules, 'consumer', options.limitStore)
  if (options.credentials !== undefined) checkCredentials(options.credentials, options.tls !== undefined)
  const d = CLIENT_DEFAULTS
  return {
    timeoutMs: timeoutOption(where, options.timeoutMs, d.timeoutMs),
    streamTimeoutMs: streamTimeoutOption(where, options.streamTimeoutMs, d.streamTimeoutMs),
    codec: oneOfOption<CodecName>(where, 'codec', options.codec, d.codec, ['messagepack', 'json']),
    connectTimeoutMs: wholeNumberOption(
      where,
      'connectTimeoutMs',
      options.connectTimeoutMs,
      d.connectTimeoutMs,
      1,
      TIMER_MS_MAX,
    ),
    keepaliveMs: wholeNumberOption(where, 'keepaliveMs', options.keepaliveMs, d.keepaliveMs, 1, TIMER_MS_MAX),
    keepaliveTimeoutMs: wholeNumberOption(
      where,
      'keepaliveTimeoutMs',
      options.keepaliveTimeoutMs,
      d.keepaliveTimeoutMs,
      1,
      TIMER_MS_MAX,
    ),
    maxFrameBytes: wholeNumberOption(
      where,
      'maxFrameBytes',
      options.maxFrameBytes,
      d.maxFrameBytes,
      1024,
      2 ** 30,
    ),
    maxQueued: wholeNumberOption(where, 'maxQueued', options.maxQueued, d.maxQueued, 0),
    tls: options.tls,
    server: serverOption(where, options.server),
    rules: options.rules,
    limitStore: limitStoreOption(where, options.limitStore),
    credentials: options.credentials,
    compression: resolveCompressionOptions(where, options.compression),
    interceptors: interceptorsOption(where, options.interceptors),
    onCallTrace: options.onCallTrace,
  }
}

const SERVER = new UserHook('the function in the option server')

function serverOption(where: string, server: RpcClientOptions['server']): ResolvedClientOptions['server'] {
  if (server === undefined || server === false) return () => undefined
  if (typeof server === 'function') return () => SERVER.value(server, server())
  if (typeof server?.inProcess !== 'function')
    throw invalidOption(
      where,
      'server',
      server,
      'an RPC server of this process, a function that returns one, or false',
    )
  return () => server
}

/** Options of `service()`, for all calls of the proxy. */
export interface ServiceOptions<Name extends string = string> extends PolicyChoices {
  /**
   * Timeout of a call over all attempts, until the response arrives or the stream opens, in ms. Defaults to the
   * client's; 1 to 86,400,000.
   */
  readonly timeoutMs?: number
  /** Maximum lifetime of an open stream, in ms. Defaults to the client's; 1 to 86,400,000. */
  readonly streamTimeoutMs?: number
  /** Versions to call: `1.2.0`, `^1`, `1.2.x`, `*`. Default: the lowest registered major version. */
  readonly version?: string
  /** The group of instances to call. Default `default`. */
  readonly group?: string
  /** Maximum number of retries, made only when retrying is safe. Default 2; 0 to 10. */
  readonly retries?: number
  /** Load-balancing strategy. Default `p2c`. */
  readonly loadBalance?: BalancerName
  /** Metadata sent with every call. A key whose value is undefined is left out. */
  readonly metadata?: Readonly<Record<string, string | undefined>>
  /**
   * Methods that are idempotent in every version that `version` allows. They are retried on any instance even if they
   * may have run. Without this option, the providers' declarations apply: a call that may have run on an instance that
   * declares the method idempotent is retried only on instances that also do.
   */
  readonly idempotent?: readonly Name[]
  /** Error definitions, used to rebuild typed errors. Default none: errors arrive as `RemoteError`. */
  readonly errors?: readonly AnyErrorDefinition[]
  /** Policy overrides for individual methods. Default none. */
  readonly methods?: { readonly [Method in Name]?: PolicyChoices }
}

export interface ResolvedServiceOptions {
  readonly timeoutMs: number
  /** The option that set `timeoutMs`, for error messages. */
  readonly timeoutSource: string
  readonly streamTimeoutMs: number
  readonly range: VersionRange
  /** True if no version was given. The range is then `*`, of which only the lowest major version is called. */
  readonly isLowestMajor: boolean
  readonly group: string
  readonly choices: ServiceChoices
  readonly metadata: Metadata
  readonly idempotent: ReadonlySet<string>
  readonly errors: ErrorDeserializer | undefined
}

/** The service options that a definition does not supply. */
export const CHOSEN_SERVICE_OPTIONS: readonly (keyof ServiceOptions)[] = [
  'timeoutMs',
  'streamTimeoutMs',
  'version',
  'group',
  'retries',
  'loadBalance',
  'metadata',
  'methods',
  ...POLICY_CHOICES,
]

const SERVICE_OPTIONS = [...CHOSEN_SERVICE_OPTIONS, 'idempotent', 'errors']

export function resolveServiceOptions(
  where: string,
  options: ServiceOptions,
  client: Pick<ResolvedClientOptions, 'timeoutMs' | 'streamTimeoutMs'>,
): ResolvedServiceOptions {
  checkKnownOptions(where, options, SERVICE_OPTIONS)
  if (options.metadata !== undefined) checkRecord(where, 'metadata', options.metadata, 'an object of strings')
  const { errors } = options
  const metadata = withoutUndefined(options.metadata ?? {})
  encodeMetadata(metadata)
  return {
    timeoutMs: timeoutOption(where, options.timeoutMs, client.timeoutMs),
    timeoutSource:
      options.timeoutMs === undefined
        ? 'timeoutMs of the RPC client, consume.timeoutMs in connect()'
        : 'timeoutMs of service()',
    streamTimeoutMs: streamTimeoutOption(where, options.streamTimeoutMs, client.streamTimeoutMs),
    range: VersionRange.parse(where, options.version),
    isLowestMajor: options.version === undefined,
    group: stringOption(where, 'group', options.group, 'default'),
    choices: serviceChoices(where, options),
    metadata,
    idempotent: new Set(textsOption(where, 'idempotent', options.idempotent, [])),
    errors: errors === undefined ? undefined : new ErrorDeserializer(where, errors),
  }
}

function serviceChoices(where: string, options: ServiceOptions): ServiceChoices {
  const retries = wholeNumberOption(where, 'retries', options.retries, RETRIES_DEFAULT, 0, RETRIES_MAX)
  const balancer = oneOfOption(where, 'loadBalance', options.loadBalance, BALANCER_DEFAULT, BALANCER_NAMES)
  const all = resolveChoices(where, options, defaultChoices(retries, balancer))
  const { methods: own = {} } = options
  checkRecord(where, 'methods', own, 'an object of options by method name')
  const methods = Object.entries<PolicyChoices | undefined>(own).map(([method, choices = {}]) => {
    const path = `${where}: methods.${method}`
    checkKnownOptions(path, choices, POLICY_CHOICES)
    return [method, resolveChoices(path, choices, all)] as const
  })
  return { all, methods: new Map(methods) }
}

/** Options for one call, or for all calls of a proxy returned by `with`. */
export interface CallOptions {
  /**
   * Timeout over all attempts, until the response arrives or the stream opens, in ms. Defaults to the
   * service's, or else the client's.
   */
  readonly timeoutMs?: number
  /** Maximum lifetime of an open stream, in ms. Defaults to the service's, or else the client's. */
  readonly streamTimeoutMs?: number
  /** Aborting rejects the call, or ends its stream, with the signal's reason and cancels the handler. */
  readonly signal?: AbortSignal
  /**
   * Identifies one logical request across attempts. Its hash picks the instance, which runs the method once per key and
   * replays the result while it keeps the key. If the provider stores keys durably, a call that may have run is retried as if the method
   * were idempotent. The handler reads it as `currentCall().idempotencyKey`.
   */
  readonly idempotencyKey?: string
  /** Added to the metadata of the service. A key whose value is undefined is left out, even if the service sets it. */
  readonly metadata?: Readonly<Record<string, string | undefined>>
  /** The key for per-key rate limits, such as a user id. The provider gets it as the metadata `limit-key`. */
  readonly key?: string
  /** With `loadBalance: 'consistent-hash'`, calls with the same hash key go to the same instance. */
  readonly hashKey?: string
  /**
   * Sends the calls of this proxy, and of proxies derived from it, to the instance that served the last one, as long as
   * it is listed and responds. Default false.
   */
  readonly sticky?: boolean
  /** Set to false to receive errors despite a fallback. Default true. */
  readonly fallback?: boolean
  /**
   * Routing tag (lane). Instances whose metadata has this `tag` serve the call if there are any, and the handler's own
   * calls inherit it. Defaults to the tag of the current call; `false` for none.
   */
  readonly tag?: string | false
}

/** A call as a client's interceptor receives it. */
export interface OutgoingCall {
  readonly service: string
  readonly group: string
  readonly method: string
  /** A copy of the arguments; pass changes to `next`. An upload is the last one, as a plain async iterable. */
  readonly args: readonly unknown[]
  /** The metadata of the service, the call and the earlier interceptors. Frozen; pass changes to `next`. */
  readonly metadata: Metadata
  /** Aborts with the caller's signal or the parent call, and when a timeout or `close` ends the wait for an interceptor. */
  readonly signal: AbortSignal
}

/** The changes that a client's interceptor can pass to `next`: other arguments, and options as for `with`. */
export interface OutgoingCallChanges extends Omit<CallOptions, 'signal'> {
  /** Replaces the arguments of the call. */
  readonly args?: readonly unknown[]
}

/**
 * Runs once around every call, in the caller's async context: outside its limits, breakers, retries and fallback.
 * Each `next`, and each wait before or after one, has the call's timeout. An error that it throws reaches the caller unchanged.
 */
export type ClientInterceptor = Interceptor<OutgoingCall, OutgoingCallChanges>

/** Options of `invoke` and `broadcast`: call options, and the service options that apply to one call. */
export interface InvokeOptions extends CallOptions {
  /** Versions to call: `1.2.0`, `^1`, `1.2.x`, `*`. Default: the lowest registered major version. */
  readonly version?: string
  /** The group of instances to call. Default `default`. */
  readonly group?: string
  /** Maximum number of retries, made only when retrying is safe. Default 2; 0 to 10. */
  readonly retries?: number
  /** Load-balancing strategy. Default `p2c`. */
  readonly loadBalance?: BalancerName
  /** Declares the method idempotent in every version that `version` allows. */
  readonly idempotent?: boolean
}

export const CALL_OPTIONS: readonly string[] = [
  'timeoutMs',
  'streamTimeoutMs',
  'signal',
  'idempotencyKey',
  'metadata',
  'key',
  'hashKey',
  'sticky',
  'fallback',
  'tag',
]

/** Validated call options. The metadata is encoded once for all calls of a proxy. */
export interface ResolvedCallOptions {
  readonly timeoutMs: number
  /** True if the call options set the timeout, which then overrides rules. */
  readonly timeoutGiven: boolean
  /** The timeout of the service or the client, whatever the call options set. */
  readonly serviceTimeoutMs: number
  readonly timeoutSource: string
  readonly streamTimeoutMs: number
  readonly signal: AbortSignal | undefined
  readonly metadata: Metadata
  readonly metadataBytes: Uint8Array
  readonly key: string
  readonly hashKey: string | undefined
  readonly sticky: Sticky | undefined
  readonly mayFallBack: boolean
  /** Undefined to inherit the tag of the current call. */
  readonly tag: string | false | undefined
}

export function resolveCallOptions(
  where: string,
  options: CallOptions,
  defaults: {
    readonly timeoutMs: number
    readonly streamTimeoutMs: number
    readonly timeoutGiven?: boolean
    readonly serviceTimeoutMs?: number
    readonly timeoutSource: string
    readonly signal?: AbortSignal | undefined
    readonly metadata: Metadata
    readonly key?: string
    readonly hashKey?: string | undefined
    readonly sticky?: Sticky | undefined
    readonly mayFallBack?: boolean
    readonly tag?: string | false | undefined
  },
): ResolvedCallOptions {
  checkNames(where, options, CALL_OPTIONS)
  if (options.metadata !== undefined) checkRecord(where, 'metadata', options.metadata, 'an object of strings')
  const key = options.idempotencyKey
  const streamMs = streamTimeoutOption(where, options.streamTimeoutMs, defaults.streamTimeoutMs)
  const tag = (options.tag === false ? false : optionalText(where, 'tag', options.tag)) ?? defaults.tag
  // Undefined removes a default too. Otherwise an anonymous request would be forwarded with the service's own token.
  const metadata = withoutUndefined<string>({
    ...defaults.metadata,
    ...options.metadata,
    ...(typeof tag === 'string' && { [TAG_KEY]: tag }),
    ...(key !== undefined && { [IDEMPOTENCY_KEY]: stringOption(where, 'idempotencyKey', key, key) }),
    ...(streamMs !== STREAM_TIMEOUT_MS_DEFAULT && { [STREAM_TIMEOUT_KEY]: String(streamMs) }),
  })
  if (tag === false) delete metadata[TAG_KEY]
  return {
    timeoutMs: timeoutOption(where, options.timeoutMs, defaults.timeoutMs),
    streamTimeoutMs: streamMs,
    serviceTimeoutMs: defaults.serviceTimeoutMs ?? defaults.timeoutMs,
    timeoutGiven: options.timeoutMs !== undefined || defaults.timeoutGiven === true,
    timeoutSource: options.timeoutMs === undefined ? defaults.timeoutSource : 'timeoutMs of the call',
    signal: options.signal ?? defaults.signal,
    metadata,
    metadataBytes: encodeMetadata(metadata),
    key: stringOption(where, 'key', options.key, defaults.key ?? ''),
    hashKey: optionalText(where, 'hashKey', options.hashKey) ?? defaults.hashKey,
    sticky: options.sticky === undefined ? defaults.sticky : stickyOption(where, options.sticky),
    mayFallBack: booleanOption(where, 'fallback', options.fallback, defaults.mayFallBack ?? true),
    tag,
  }
}

/** Splits the options of `invoke` into service options and call options. */
export function splitInvokeOptions(
  where: string,
  method: string,
  options: InvokeOptions,
): { readonly service: ServiceOptions; readonly call: CallOptions } {
  checkNames(where, options, [...CALL_OPTIONS, 'version', 'group', 'retries', 'loadBalance', 'idempotent'])
  const { version, group, retries, loadBalance, idempotent, ...call } = options
  const service = {
    ...(version !== undefined && { version }),
    ...(group !== undefined && { group }),
    ...(retries !== undefined && { retries }),
    ...(loadBalance !== undefined && { loadBalance }),
    ...(booleanOption(where, 'idempotent', idempotent, false) && { idempotent: [method] }),
  }
  return { service, call }
}

function optionalText(where: string, name: string, value: unknown): string | undefined {
  return value === undefined ? undefined : stringOption(where, name, value, '')
}

function timeoutOption(where: string, value: unknown, fallback: number): number {
  return wholeNumberOption(where, 'timeoutMs', value, fallback, 1, TIMEOUT_MS_MAX)
}

function streamTimeoutOption(where: string, value: unknown, fallback: number): number {
  return wholeNumberOption(where, 'streamTimeoutMs', value, fallback, 1, STREAM_TIMEOUT_MS_MAX)
}

/** The instance that served the last call of a sticky proxy. */
export interface Sticky {
  instanceId: string | undefined
}

function stickyOption(where: string, given: boolean): Sticky | undefined {
  return booleanOption(where, 'sticky', given, false) ? { instanceId: undefined } : undefined
}

function checkNames(where: string, options: CallOptions, known: readonly string[]): void {
  checkKnownOptions(where, options, [...known, ...ignoredMembers(options)])
}
