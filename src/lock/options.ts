import { booleanOption, checkKnownOptions, TIMER_MS_MAX, wholeNumberOption } from '../platform/base/index.ts'
import { checkClientTls, type TlsOptions } from '../platform/host/index.ts'

/** Options of `connect`. */
export interface LocksOptions {
  /** Default `ttlMs` of each lock, in ms. Default 10,000. */
  readonly ttlMs?: number
  /** Default `timeoutMs` of each lock, in ms. Default 10,000. */
  readonly timeoutMs?: number
  /** Enables TLS for `zookeeper:`, `fenbu:` and `etcd:`, and configures it for `rediss:`. */
  readonly tls?: TlsOptions
  /** Whether missing SQL tables are created. Default true. If false, they are reported with `ENGINE_TABLE_MISSING`. */
  readonly createTables?: boolean
  /**
   * True to accept a Redis that evicts keys when it is full, and can then grant a held lock to a second holder. Default false:
   * such a Redis is refused with `ENGINE_EVICTS`.
   */
  readonly allowEviction?: boolean
}

/** Options of one lock request. */
export interface LockOptions {
  /**
   * Time after which the lock of an unresponsive holder expires, in ms; a live holder renews it. ZooKeeper clamps it to
   * its session timeout limits. Too small loses locks during short stalls; too large keeps others waiting after a
   * crash. Each distinct value uses its own session. Default: the value given to `connect`, or 10,000.
   */
  readonly ttlMs?: number
  /** Acquire timeout, in ms; 0 is a try-lock. Default: the value given to `connect`, or 10,000. */
  readonly timeoutMs?: number
  /** Cancels the wait, which then rejects with the signal's reason. */
  readonly signal?: AbortSignal
  /**
   * Makes the lock re-entrant: while it is held, a request with the same owner (any value but undefined, compared by
   * `===`) gets another lease at once. The lock is released with the last lease.
   */
  readonly owner?: unknown
}

export interface ResolvedLockOptions {
  readonly ttlMs: number
  readonly timeoutMs: number
  readonly signal: AbortSignal | undefined
  readonly owner: unknown
}

export interface ResolvedLocksOptions {
  readonly ttlMs: number
  readonly timeoutMs: number
  readonly tls: TlsOptions | undefined
  readonly createTables?: boolean
  readonly allowEviction?: boolean
}

export const LOCK_DEFAULTS: ResolvedLocksOptions = { ttlMs: 10_000, timeoutMs: 10_000, tls: undefined }

export function resolveLocksOptions(options: LocksOptions = {}): ResolvedLocksOptions {
  checkKnownOptions('lock', options, [...Object.keys(LOCK_DEFAULTS), 'createTables', 'allowEviction'])
  if (options.tls) checkClientTls(options.tls)
  const createTables = booleanOption('lock', 'createTables', options.createTables, true)
  const allowEviction = booleanOption('lock', 'allowEviction', options.allowEviction, false)
  return { ...durations('lock', options, LOCK_DEFAULTS), tls: options.tls, createTables, allowEviction }
}

export function resolveLockOptions(
  what: string,
  options: LockOptions | undefined,
  defaults: ResolvedLocksOptions,
): ResolvedLockOptions {
  if (options === undefined)
    return { ttlMs: defaults.ttlMs, timeoutMs: defaults.timeoutMs, signal: undefined, owner: undefined }
  checkKnownOptions(what, options, ['ttlMs', 'timeoutMs', 'signal', 'owner'])
  const { ttlMs, timeoutMs } = durations(what, options, defaults)
  return { ttlMs, timeoutMs, signal: options.signal, owner: options.owner }
}

function durations(
  what: string,
  given: { readonly ttlMs?: number; readonly timeoutMs?: number },
  defaults: { readonly ttlMs: number; readonly timeoutMs: number },
): { readonly ttlMs: number; readonly timeoutMs: number } {
  return {
    ttlMs: wholeNumberOption(what, 'ttlMs', given.ttlMs, defaults.ttlMs, 1, TIMER_MS_MAX),
    timeoutMs: wholeNumberOption(what, 'timeoutMs', given.timeoutMs, defaults.timeoutMs, 0, TIMER_MS_MAX),
  }
}
