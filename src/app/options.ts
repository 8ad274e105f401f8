import { checkKnownOptions, invalidOption, stringOption, wholeNumberOption } from '../base/index.ts'
import type { TlsOptions } from '../engines/index.ts'
import type { RuleSource } from '../governance/index.ts'
import type { MqClientOptions } from '../mq/client/index.ts'
import type { RegistryOptions } from '../registry/index.ts'
import type { CompressionOptions, RpcClientOptions, RpcServerOptions } from '../rpc/index.ts'
import type { AppTransactionsOptions } from './transactions.ts'

export interface ConnectOptions {
  /** Name of the application; it names the registry's cache file, and without one there is none. */
  readonly name?: string
  /** How long the engines have to answer, ms. Default 10 000. */
  readonly timeoutMs?: number
  /** Gives up earlier, with the signal's reason. */
  readonly signal?: AbortSignal
  /** How long what this process holds outlives it, ms. Default 10 000. */
  readonly sessionTimeoutMs?: number
  /**
   * Speaks TLS with the servers of `zookeeper:`, `fenbu:`, `etcd:` and `amqps:` URLs: `ca` to check them, `cert` and `key` to
   * be known by. Calls between services have their own, in `provide.tls` and `consume.tls`.
   */
  readonly tls?: TlsOptions
  /** Where services are provided; opened by the first `provide`. Default: a free port of 127.0.0.1. */
  readonly provide?: Omit<RpcServerOptions, 'registry'>
  /** How services are called. */
  readonly consume?: Omit<RpcClientOptions, 'registry'>
  /**
   * Compresses what crosses between services, in both directions, where the other side asks for it too; `provide` and
   * `consume` may say otherwise. Default off: see the risk in docs/internals/rpc.md.
   */
  readonly compression?: CompressionOptions
  /** Rules that govern calls, on both sides, applied as they change. */
  readonly governance?: {
    /**
     * Where they come from. Default `tree`: the coordination tree, where `fenbu rules set` puts them; none without
     * coordination. `none` turns them off. A source that is handed in is not closed.
     */
    readonly rules?: RuleSource | 'tree' | 'none'
  }
  /** Of queues and topics: how long sends wait, how much may wait. */
  readonly mq?: Omit<MqClientOptions, 'name' | 'tls'>
  /** The log and the databases of `app.transaction`. The databases stay open when the application is closed. */
  readonly transactions?: AppTransactionsOptions
  /** Of the registry: its cache file, its times. */
  readonly registry?: Omit<RegistryOptions, 'app' | 'coordination' | 'sessionTimeoutMs'>
}

export interface ResolvedConnectOptions {
  readonly name: string | undefined
  readonly timeoutMs: number
  readonly signal: AbortSignal | undefined
  readonly sessionTimeoutMs: number
  readonly tls: TlsOptions | undefined
  readonly provide: Omit<RpcServerOptions, 'registry'>
  readonly consume: Omit<RpcClientOptions, 'registry'>
  readonly rules: RuleSource | 'tree' | 'none'
  readonly mq: Omit<MqClientOptions, 'name' | 'tls'>
  readonly transactions: AppTransactionsOptions | undefined
  readonly registry: Omit<RegistryOptions, 'app' | 'coordination' | 'sessionTimeoutMs'>
}

export const CONNECT_DEFAULTS: ResolvedConnectOptions = {
  name: undefined,
  timeoutMs: 10_000,
  signal: undefined,
  sessionTimeoutMs: 10_000,
  tls: undefined,
  provide: {},
  consume: {},
  rules: 'tree',
  mq: {},
  transactions: undefined,
  registry: {},
}

const DURATION_MS_MAX = 2 ** 31 - 1

export function resolveConnectOptions(options: ConnectOptions = {}): ResolvedConnectOptions {
  const where = 'connect'
  const d = CONNECT_DEFAULTS
  const known = Object.keys(d).filter((name) => name !== 'rules')
  checkKnownOptions(where, options, [...known, 'governance', 'compression'])
  const compression = options.compression === undefined ? {} : { compression: options.compression }
  const duration = (name: 'timeoutMs' | 'sessionTimeoutMs'): number =>
    wholeNumberOption(where, name, options[name], d[name], 1, DURATION_MS_MAX)
  return {
    name: options.name === undefined ? undefined : stringOption(where, 'name', options.name, ''),
    timeoutMs: duration('timeoutMs'),
    signal: options.signal,
    sessionTimeoutMs: duration('sessionTimeoutMs'),
    tls: options.tls,
    provide: reachable({ ...compression, ...objectOption('provide', options.provide) }),
    consume: { ...compression, ...objectOption('consume', options.consume) },
    rules: rulesOption(options.governance),
    mq: objectOption('mq', options.mq),
    transactions:
      options.transactions === undefined ? undefined : objectOption('transactions', options.transactions),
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

/** Hosts to listen on that nobody can call. */
const WILDCARDS: readonly unknown[] = ['0.0.0.0', '::']

/** Found at the start, not by the first `provide`. */
function reachable(provide: ConnectOptions['provide'] & object): ConnectOptions['provide'] & object {
  const { host, advertiseHost } = provide
  if (advertiseHost === undefined && WILDCARDS.includes(host))
    throw invalidOption(
      'connect',
      'provide.advertiseHost',
      advertiseHost,
      `a host that consumers can call, which ${host} is not`,
    )
  return provide
}

/** What is inside is checked by the area that takes it. */
function objectOption<Options extends object>(name: string, value: Options | undefined): Options {
  if (value === undefined) return {} as Options
  if (typeof value !== 'object' || value === null) throw invalidOption('connect', name, value, 'an object')
  return value
}
