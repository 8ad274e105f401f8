import {
  checkKnownOptions,
  FENBU_PORT_DEFAULT,
  invalidOption,
  oneOfOption,
  TIMER_MS_MAX,
  urlOption,
  wholeNumberOption,
  withoutCredentials,
} from '../../platform/base/index.ts'
import {
  type Address,
  CONNECTION_DEFAULTS,
  checkClientTls,
  parseAddress,
  type TlsOptions,
} from '../../platform/host/index.ts'
import { CONSISTENCIES, type Consistency, KEY_BYTES_MAX, kvError } from '../../protocols/data-sets/index.ts'

export interface KvClientOptions {
  /** Default timeout of a call, in ms. Default 5,000. */
  readonly timeoutMs?: number
  /** Default consistency of reads. Default `linearizable`. */
  readonly consistency?: Consistency
  /** TLS options. Without them the client connects in plain text. */
  readonly tls?: TlsOptions
}

export interface KvCallOptions {
  /** Timeout of this call, in ms. Default: the client's `timeoutMs`. */
  readonly timeoutMs?: number
}

export interface KvReadOptions extends KvCallOptions {
  /** Consistency of this read. Default: the client's `consistency`. */
  readonly consistency?: Consistency
}

export interface KvChangeOptions extends KvCallOptions {
  /** Applies the write only if the key has this version. 0 requires that the key does not exist. */
  readonly ifVersion?: number
}

export interface ResolvedKvClientOptions {
  readonly timeoutMs: number
  readonly consistency: Consistency
  readonly tls: TlsOptions | undefined
}

const KV_CLIENT_DEFAULTS: ResolvedKvClientOptions = {
  timeoutMs: 5_000,
  consistency: 'linearizable',
  tls: undefined,
}

/**
 * The largest value that fits a frame. A longer frame would make the server close the connection, failing all its
 * calls.
 */
const VALUE_BYTES_MAX = CONNECTION_DEFAULTS.maxFrameBytes - KEY_BYTES_MAX - 64
const WHERE = 'kv'
const URL_FORM = /^fenbu:\/\/([^/?#@]+)\/?$/

export function resolveKvClientOptions(options: KvClientOptions = {}): ResolvedKvClientOptions {
  const d = KV_CLIENT_DEFAULTS
  checkKnownOptions(WHERE, options, Object.keys(d))
  if (options.tls !== undefined) checkClientTls(options.tls)
  return {
    timeoutMs: resolveTimeout(options.timeoutMs, d.timeoutMs),
    consistency: oneOfOption(WHERE, 'consistency', options.consistency, d.consistency, CONSISTENCIES),
    tls: options.tls,
  }
}

export function resolveTimeout(timeoutMs: number | undefined, fallback: number): number {
  return wholeNumberOption(WHERE, 'timeoutMs', timeoutMs, fallback, 1, TIMER_MS_MAX)
}

export function resolveConsistency(options: KvReadOptions, fallback: Consistency): Consistency {
  checkKnownOptions(WHERE, options, ['consistency', 'timeoutMs'])
  return oneOfOption(WHERE, 'consistency', options.consistency, fallback, CONSISTENCIES)
}

export function checkChangeOptions(options: KvChangeOptions): KvChangeOptions {
  checkKnownOptions(WHERE, options, ['ifVersion', 'timeoutMs'])
  wholeNumberOption(WHERE, 'ifVersion', options.ifVersion, 0, 0)
  return options
}

/** Reads `fenbu://host:port,host:port`. */
export function parseKvUrl(url: string | URL): readonly Address[] {
  const hosts = URL_FORM.exec(urlOption(WHERE, url))?.[1]
  if (hosts === undefined)
    throw invalidOption(WHERE, 'url', withoutCredentials(String(url)), 'fenbu://host:port,host:port')
  return hosts.split(',').map((host) => parseAddress(host, FENBU_PORT_DEFAULT))
}

export function checkKey(key: unknown): string {
  if (typeof key === 'string' && key !== '' && Buffer.byteLength(key) <= KEY_BYTES_MAX) return key
  throw kvError('KV_KEY_INVALID', `a key must be a string of 1 to ${KEY_BYTES_MAX} bytes`)
}

export function checkValue(value: unknown): Uint8Array {
  if (value instanceof Uint8Array && value.length > VALUE_BYTES_MAX)
    throw kvError(
      'KV_VALUE_TOO_LARGE',
      `a value of ${value.length} bytes exceeds the frame limit of every server`,
    )
  if (value instanceof Uint8Array) return value
  throw invalidOption(
    WHERE,
    'value',
    value,
    'a Uint8Array; convert a string with new TextEncoder().encode(text)',
  )
}
