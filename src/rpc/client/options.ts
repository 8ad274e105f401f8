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
} from '../../base/index.ts'
import { BALANCER_NAMES, type BalancerName, type RuleSource } from '../../governance/index.ts'
import { BALANCER_DEFAULT, RETRIES_DEFAULT, RETRIES_MAX } from '../../governance/internal.ts'
import { checkClientTls, type TlsOptions } from '../../host/index.ts'
import type { Registry } from '../../registry/index.ts'
import {
  type AnyErrorDefinition,
  type CodecName,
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

export interface RpcClientOptions {
  /** Says where the instances of services are. */
  readonly registry: Registry
  /** For calls that say nothing else, ms. Default 1 000; 1 to 86 400 000. */
  readonly timeoutMs?: number
  /**
   * How long a stream lives once it is open, for calls that say nothing else, ms. Default 3 600 000, an hour; 1 to
   * 86 400 000.
   */
  readonly streamTimeoutMs?: number
  /** Default `messagepack`; `json` is for reading along. */
  readonly codec?: CodecName
  /** Time for TCP, TLS and HELLO, ms. Default 5 000. */
  readonly connectTimeoutMs?: number
  /** Silence after which the peer is asked for a sign of life, ms. Default 30 000. */
  readonly keepaliveMs?: number
  /** Time for that sign, ms; then the connection is given up. Default 5 000. */
  readonly keepaliveTimeoutMs?: number
  /** Longest frame in either direction, bytes. Default 4 MiB. */
  readonly maxFrameBytes?: number
  /**
   * Calls that wait for a connection to one address, and calls that wait for the first list of one service. Default
   * 1 024; above it they fail at once.
   */
  readonly maxQueued?: number
  readonly tls?: TlsOptions
  /**
   * The server of this process, or a function that says it once there is one. Calls to what it provides reach it
   * without a socket, and are the same in everything else: arguments are copied, the client shows its credentials. A
   * server that asks for client certificates is not reached so: only a handshake proves one. Default none.
   */
  readonly server?: LocalServer | (() => LocalServer | undefined) | false
  /** Rules that govern calls, applied as they change. Default none. The client does not close their source. */
  readonly rules?: RuleSource
  /** Shown to servers that ask who calls. Default none. */
  readonly credentials?: ClientCredentials
  /** Compresses bodies for servers that offer it; see the risk in docs/internals/rpc.md. Default off. */
  readonly compression?: CompressionOptions
  /** Hears of every finished call. Costs nothing unless given. What it throws is a process warning, once. */
  readonly onCallTrace?: (trace: CallTrace) => void
  /** @deprecated Use `onCallTrace`, which takes precedence. */
  readonly onJourney?: (trace: CallTrace) => void
}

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
  readonly credentials: ClientCredentials | undefined
  readonly compression: ResolvedCompressionOptions | undefined
  readonly onCallTrace: ((trace: CallTrace) => void) | undefined
}

export const CLIENT_DEFAULTS: Omit<
  ResolvedClientOptions,
  'tls' | 'server' | 'rules' | 'credentials' | 'compression' | 'onCallTrace'
> = {
  timeoutMs: 1_000,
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
    'credentials',
    'compression',
    'onCallTrace',
    'onJourney',
  ])
  if (typeof options.registry?.watch !== 'function')
    throw invalidOption(
      where,
      'registry',
      options.registry,
      "a registry, such as await openRegistry('fenbu://localhost') of fenbu/registry",
    )
  for (const name of ['onCallTrace', 'onJourney'] as const)
    if (options[name] !== undefined) checkFunction(where, name, options[name])
  if (options.tls !== undefined) checkClientTls(options.tls)
  if (options.rules !== undefined && typeof options.rules?.subscribe !== 'function')
    throw invalidOption(where, 'rules', options.rules, 'a source of rules, such as rulesFromFile(...)')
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
    credentials: options.credentials,
    compression: resolveCompressionOptions(where, options.compression),
    onCallTrace: options.onCallTrace ?? options.onJourney,
  }
}

function serverOption(where: string, server: RpcClientOptions['server']): ResolvedClientOptions['server'] {
  if (server === undefined || server === false) return () => undefined
  if (typeof server === 'function') return server
  if (typeof server?.inProcess !== 'function')
    throw invalidOption(
      where,
      'server',
      server,
      'an RPC server of this process, a function that says it, or false',
    )
  return () => server
}

export interface ServiceOptions<Name extends string = string> extends PolicyChoices {
  /**
   * Deadline of a call, all attempts together, ms: until its answer, or until its stream is open. Default that of the
   * client; 1 to 86 400 000.
   */
  readonly timeoutMs?: number
  /** How long a stream lives once it is open, ms. Default that of the client; 1 to 86 400 000. */
  readonly streamTimeoutMs?: number
  /** Versions to call: `1.2.0`, `^1`, `1.2.x`, `*`. Default all. */
  readonly version?: string
  /** Default `default`. */
  readonly group?: string
  /** Further attempts where the retry rule allows them, 0 to 10. Default 2. */
  readonly retries?: number
  /** How an instance is chosen. Default `p2c`. */
  readonly loadBalance?: BalancerName
  /** Sent with every call. */
  readonly metadata?: Metadata
  /**
   * Methods that may run twice without harm in every version that `version` allows: they are retried also when it is
   * unknown whether they ran, at any instance. Without this, each provider speaks for itself: a call that may have
   * run at an instance that declares the method idempotent is retried only at instances that do, too.
   */
  readonly idempotent?: readonly Name[]
  /** Errors that arrive as their definitions make them. Default none: they are `RemoteError`s. */
  readonly errors?: readonly AnyErrorDefinition[]
  /** What is different for single methods. Default nothing. */
  readonly methods?: { readonly [Method in Name]?: PolicyChoices }
}

export interface ResolvedServiceOptions {
  readonly timeoutMs: number
  readonly streamTimeoutMs: number
  readonly range: VersionRange
  readonly group: string
  readonly choices: ServiceChoices
  readonly metadata: Metadata
  readonly idempotent: ReadonlySet<string>
  readonly errors: ErrorDeserializer | undefined
}

/** All but those that the definition of a service says itself. */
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
  if (options.metadata !== undefined) checkRecord(where, 'metadata', options.metadata, 'an object of texts')
  const { metadata = {}, errors } = options
  encodeMetadata(metadata)
  return {
    timeoutMs: timeoutOption(where, options.timeoutMs, client.timeoutMs),
    streamTimeoutMs: streamTimeoutOption(where, options.streamTimeoutMs, client.streamTimeoutMs),
    range: VersionRange.parse(where, options.version),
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
  checkRecord(where, 'methods', own, 'an object of options by the names of methods')
  const methods = Object.entries<PolicyChoices | undefined>(own).map(([method, choices = {}]) => {
    const path = `${where}: methods.${method}`
    checkKnownOptions(path, choices, POLICY_CHOICES)
    return [method, resolveChoices(path, choices, all)] as const
  })
  return { all, methods: new Map(methods) }
}

/** What one call, or all calls of a proxy made by `with`, do differently. */
export interface CallOptions {
  readonly timeoutMs?: number
  readonly streamTimeoutMs?: number
  /** Aborting rejects the call, or ends its stream, with the signal's reason and cancels the handler. */
  readonly signal?: AbortSignal
  /**
   * The same for every attempt at one piece of work: a provider runs the method once for it, and gives the same answer
   * again while it remembers the key. The handler sees it as `currentCall().idempotencyKey`. Where the provider
   * remembers durably, a call that may have run is retried as if the method were idempotent.
   */
  readonly idempotencyKey?: string
  /** Added to the metadata of the service. */
  readonly metadata?: Metadata
  /** Whose call it is, for rate limits per key. */
  readonly key?: string
  /** With `loadBalance: 'consistent-hash'`, calls with the same one go to the same instance. */
  readonly hashKey?: string
  /**
   * Calls of this proxy, and of those that are made from it, go to the instance that has answered the last of them, as long
   * as that is listed and answers. Default false.
   */
  readonly sticky?: boolean
  /** False: a failure reaches the caller, whatever fallback the method has, and in `failsafe` and `failback` too. Default true. */
  readonly fallback?: boolean
  /**
   * The lane it belongs to: instances whose metadata has this `tag` take it, if there are any, and so it is with the
   * calls that its handler makes. Default that of the call that is being handled; `false`: none.
   */
  readonly tag?: string | false
}

export interface InvokeOptions extends CallOptions {
  readonly version?: string
  readonly group?: string
  readonly retries?: number
  readonly loadBalance?: BalancerName
  /** This method may run twice without harm, in every version that `version` allows. */
  readonly idempotent?: boolean
}

const CALL_OPTIONS = [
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

/** Call options as they are used: one block of metadata, encoded once for all calls of a proxy. */
export interface ResolvedCallOptions {
  readonly timeoutMs: number
  /** The call itself says so, and no rule knows better. */
  readonly timeoutGiven: boolean
  readonly streamTimeoutMs: number
  readonly signal: AbortSignal | undefined
  readonly metadata: Metadata
  readonly metadataBytes: Uint8Array
  readonly key: string
  readonly hashKey: string | undefined
  readonly sticky: Sticky | undefined
  readonly mayFallBack: boolean
  /** Undefined: that of the call that is being handled. */
  readonly tag: string | false | undefined
}

export function resolveCallOptions(
  where: string,
  options: CallOptions,
  defaults: {
    readonly timeoutMs: number
    readonly streamTimeoutMs: number
    readonly timeoutGiven?: boolean
    readonly signal?: AbortSignal | undefined
    readonly metadata: Metadata
    readonly key?: string
    readonly hashKey?: string | undefined
    readonly sticky?: Sticky | undefined
    readonly mayFallBack?: boolean
    readonly tag?: string | false | undefined
  },
): ResolvedCallOptions {
  checkKnownOptions(where, options, CALL_OPTIONS)
  if (options.metadata !== undefined) checkRecord(where, 'metadata', options.metadata, 'an object of texts')
  const key = options.idempotencyKey
  const streamMs = streamTimeoutOption(where, options.streamTimeoutMs, defaults.streamTimeoutMs)
  const tag = (options.tag === false ? false : optionalText(where, 'tag', options.tag)) ?? defaults.tag
  const metadata: Record<string, string> = {
    ...defaults.metadata,
    ...options.metadata,
    ...(typeof tag === 'string' && { [TAG_KEY]: tag }),
    ...(key !== undefined && { [IDEMPOTENCY_KEY]: stringOption(where, 'idempotencyKey', key, key) }),
    ...(streamMs !== STREAM_TIMEOUT_MS_DEFAULT && { [STREAM_TIMEOUT_KEY]: String(streamMs) }),
  }
  if (tag === false) delete metadata[TAG_KEY]
  return {
    timeoutMs: timeoutOption(where, options.timeoutMs, defaults.timeoutMs),
    streamTimeoutMs: streamMs,
    timeoutGiven: options.timeoutMs !== undefined || defaults.timeoutGiven === true,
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

/** Splits the options of a generic invocation. */
export function splitInvokeOptions(
  where: string,
  method: string,
  options: InvokeOptions,
): { readonly service: ServiceOptions; readonly call: CallOptions } {
  checkKnownOptions(where, options, [
    ...CALL_OPTIONS,
    'version',
    'group',
    'retries',
    'loadBalance',
    'idempotent',
  ])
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

/** What the calls of a sticky proxy share: who has answered last. */
export interface Sticky {
  instanceId: string | undefined
}

function stickyOption(where: string, given: boolean): Sticky | undefined {
  return booleanOption(where, 'sticky', given, false) ? { instanceId: undefined } : undefined
}
