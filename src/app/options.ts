import type { LimitStoreOptions, RuleSource } from '../governance/index.ts'
import type { MqClientOptions } from '../mq/index.ts'
import {
  booleanOption,
  checkKnownOptions,
  checkOptionGroup,
  invalidOption,
  stringOption,
  TIMER_MS_MAX,
  wholeNumberOption,
} from '../platform/base/index.ts'
import type { TlsOptions } from '../platform/host/index.ts'
import type { Logger } from '../platform/telemetry/index.ts'
import type { RegistryOptions } from '../registry/index.ts'
import type { CompressionOptions, RpcClientOptions, RpcServerOptions } from '../rpc/index.ts'
import type { AppTransactionsOptions } from './capabilities/transactions.ts'
import { drainTimeOption } from './shutdown/drain-time.ts'

export interface ConnectOptions {
  /** Name of the application. It also names the registry's cache file; without a name there is no cache. */
  readonly name?: string
  /**
   * Receives reconnects, failed handlers, dead letters, opened breakers, lost locks and stuck transactions of this
   * process until the application closes: a pino or winston logger, or `console`. Default: none, or Nest's logger in `FenbuModule`.
   */
  readonly logger?: Logger
  /** Time limit for the engines to answer, in ms. Default 10,000. */
  readonly timeoutMs?: number
  /** Aborts connecting, with the signal's reason. */
  readonly signal?: AbortSignal
  /** Time for which this process's registrations and locks outlive it, in ms. Default 10,000. */
  readonly sessionTimeoutMs?: number
  /**
   * The drain time: how long all running work gets to finish at shutdown, in ms. By default calls get 10,000, message
   * handlers `mq.drainTimeoutMs`, and leaders their `ttlMs`.
   */
  readonly drainTimeoutMs?: number
  /**
   * TLS for `zookeeper:`, `fenbu:`, `etcd:`, `consul:`, `nacos:`, `amqps:` and `rediss:` URLs: `ca` verifies the server, `cert` and
   * `key` identify the client. `connect` refuses it if a URL would stay unencrypted, such as `amqp:` or a database without TLS parameters.
   * If the engines differ, name the targets, as in `{ coordination: { ca }, mq: { ca } }`.
   * Calls between services use `provide.tls` and `consume.tls` instead.
   */
  readonly tls?: TlsOptions | TargetTls
  /** Options of the RPC server, which the first `provide` opens, or `connect` if they have `http`. Default: a free port on 127.0.0.1. */
  readonly provide?: Omit<RpcServerOptions, 'registry'>
  /** Options of the RPC client. */
  readonly consume?: Omit<RpcClientOptions, 'registry'>
  /**
   * Compresses RPC bodies in both directions if the peer enables it too; `provide` and `consume` can override it.
   * Default off: see the risk in docs/internals/rpc.md.
   */
  readonly compression?: CompressionOptions
  /** Governance rules for outgoing and incoming calls. Changes apply at run time. */
  readonly governance?: {
    /**
     * Source of the rules. Default `tree`: where `fenbu rules set` stores them, which is the coordination tree, or else a
     * registry on Redis, etcd or Consul, or the first of several. An SQL database stores no rules, and for Nacos pass
     * `rulesFromUrl`. `none` turns them off.
     * A source that you pass in is not closed with the application.
     */
    readonly rules?: RuleSource | 'tree' | 'none'
  }
  /** Options of the message client: timeouts and buffer limits. */
  readonly mq?: Omit<MqClientOptions, 'name' | 'tls'>
  /**
   * Whether `connect` fails while the broker is unreachable. Default true. If false, as suits a service that publishes through
   * an outbox, it waits for up to 2 s, and then warns and keeps connecting. A broker that refuses the login still makes it fail.
   */
  readonly requireMq?: boolean
  /** The decision log and the databases of `app.transaction`. The databases stay open when the application closes. */
  readonly transactions?: AppTransactionsOptions
  /**
   * Whether missing SQL tables of the registry, transactions, locks, ids, sessions, workflows, outboxes and inboxes are created. Default true. If false,
   * they are reported with `ENGINE_TABLE_MISSING`; `fenbu schema` creates them.
   */
  readonly createTables?: boolean
  /**
   * True to accept a Redis that evicts keys when it is full, and can then drop held locks, sessions and the counts of limiters.
   * Default false: these refuse such a Redis with `ENGINE_EVICTS`.
   */
  readonly allowEviction?: boolean
  /** Options of the store of cluster-wide rate limits. */
  readonly limits?: LimitStoreOptions
  /** Options of the registry: cache file and timeouts. */
  readonly registry?: Omit<RegistryOptions, 'app' | 'coordination' | 'sessionTimeoutMs'>
}

/** TLS options by target of `connect`. A target that is left out has those of another one with the same URL, or none. */
export type TargetTls = {
  readonly [Target in
    | 'coordination'
    | 'registry'
    | 'limits'
    | 'lock'
    | 'ids'
    | 'mq'
    | 'kv'
    | 'session']?: TlsOptions
}

export interface ResolvedConnectOptions {
  readonly name: string | undefined
  readonly logger: Logger | undefined
  readonly timeoutMs: number
  readonly signal: AbortSignal | undefined
  readonly sessionTimeoutMs: number
  readonly drainTimeoutMs: number | undefined
  readonly tls: TlsOptions | TargetTls | undefined
  readonly provide: Omit<RpcServerOptions, 'registry'>
  readonly consume: Omit<RpcClientOptions, 'registry'>
  readonly rules: RuleSource | 'tree' | 'none'
  readonly limits: LimitStoreOptions
  readonly mq: Omit<MqClientOptions, 'name' | 'tls'>
  readonly requireMq: boolean
  readonly transactions: AppTransactionsOptions | undefined
  readonly createTables: boolean
  readonly allowEviction: boolean
  readonly registry: Omit<RegistryOptions, 'app' | 'coordination' | 'sessionTimeoutMs'>
}

export const CONNECT_DEFAULTS: ResolvedConnectOptions = {
  name: undefined,
  logger: undefined,
  timeoutMs: 10_000,
  signal: undefined,
  sessionTimeoutMs: 10_000,
  drainTimeoutMs: undefined,
  tls: undefined,
  provide: {},
  consume: {},
  rules: 'tree',
  limits: {},
  mq: {},
  requireMq: true,
  transactions: undefined,
  createTables: true,
  allowEviction: false,
  registry: {},
}

export function resolveConnectOptions(options: ConnectOptions = {}): ResolvedConnectOptions {
  const where = 'connect'
  const d = CONNECT_DEFAULTS
  const known = Object.keys(d).filter((name) => name !== 'rules')
  checkKnownOptions(where, options, [...known, 'governance', 'compression'])
  const compression = options.compression === undefined ? {} : { compression: options.compression }
  const duration = (name: 'timeoutMs' | 'sessionTimeoutMs'): number =>
    wholeNumberOption(where, name, options[name], d[name], 1, TIMER_MS_MAX)
  return {
    name: options.name === undefined ? undefined : stringOption(where, 'name', options.name, ''),
    logger: options.logger || undefined,
    timeoutMs: duration('timeoutMs'),
    signal: options.signal,
    sessionTimeoutMs: duration('sessionTimeoutMs'),
    drainTimeoutMs: drainTimeOption(where, 'drainTimeoutMs', options.drainTimeoutMs),
    tls: options.tls,
    provide: checkAdvertisedHost({ ...compression, ...objectOption('provide', options.provide) }),
    consume: { ...compression, ...objectOption('consume', options.consume) },
    rules: rulesOption(options.governance),
    limits: objectOption('limits', options.limits),
    mq: objectOption('mq', options.mq),
    requireMq: booleanOption(where, 'requireMq', options.requireMq, d.requireMq),
    transactions:
      options.transactions === undefined ? undefined : objectOption('transactions', options.transactions),
    createTables: booleanOption(where, 'createTables', options.createTables, d.createTables),
    allowEviction: booleanOption(where, 'allowEviction', options.allowEviction, d.allowEviction),
    registry: objectOption('registry', options.registry),
  }
}

function rulesOption(governance: ConnectOptions['governance']): ResolvedConnectOptions['rules'] {
  const given = objectOption('governance', governance)
  checkKnownOptions('connect: governance', given, ['rules'])
  const { rules = CONNECT_DEFAULTS.rules } = given
  if (rules === 'tree' || rules === 'none') return rules
  if (typeof rules !== 'object' || rules === null || typeof rules.subscribe !== 'function')
    throw invalidOption(
      'connect: governance',
      'rules',
      rules,
      'tree, none, or a source such as rulesFromFile(...)',
    )
  return rules
}

/** Wildcard listen addresses, which callers cannot dial. */
const WILDCARDS: readonly unknown[] = ['0.0.0.0', '::']

/** Checked in connect(), so that the mistake shows at start-up and not at the first `provide`. */
function checkAdvertisedHost(
  provide: ConnectOptions['provide'] & object,
): ConnectOptions['provide'] & object {
  const { host, advertiseHost } = provide
  if (advertiseHost === undefined && WILDCARDS.includes(host))
    throw invalidOption(
      'connect',
      'provide.advertiseHost',
      advertiseHost,
      `an address that callers can reach, because ${host} is a wildcard`,
    )
  return provide
}

/** Checks only the type; the module that takes the object validates its fields. */
function objectOption<Options extends object>(name: string, value: Options | undefined): Options {
  if (value === undefined) return {} as Options
  checkOptionGroup('connect', name, value)
  return value
}
