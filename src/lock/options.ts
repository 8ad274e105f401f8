import { checkKnownOptions, TIMER_MS_MAX, wholeNumberOption } from '../base/index.ts'
import type { TlsOptions } from '../engines/index.ts'

export interface LocksOptions {
  /** `ttlMs` of the locks that name none. Default 10 000. */
  readonly ttlMs?: number
  /** `timeoutMs` of the locks that name none. Default 10 000. */
  readonly timeoutMs?: number
  /** Speaks TLS with the servers of `zookeeper:`, `fenbu:` and `etcd:`. */
  readonly tls?: TlsOptions
}

export interface LockOptions {
  /**
   * How long the lock outlives a holder that fell silent, ms; while the holder lives it is kept. ZooKeeper brings it
   * into its own limits. Too small loses locks to short stalls, too large keeps others waiting after a crash. Each
   * value that is in use has a session of its own. Default: that of the locks, 10 000.
   */
  readonly ttlMs?: number
  /** How long to stand in the queue, ms; 0 takes the lock only if it is free. Default: that of the locks, 10 000. */
  readonly timeoutMs?: number
  /** Gives up earlier, with the signal's reason. */
  readonly signal?: AbortSignal
  /**
   * Makes the lock re-entrant: whoever asks for it under the same owner (any value but undefined, compared by `===`)
   * while it is held gets a further lease at once. It is released with the last of them.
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
}

export const LOCK_DEFAULTS: ResolvedLocksOptions = { ttlMs: 10_000, timeoutMs: 10_000, tls: undefined }

export function resolveLocksOptions(options: LocksOptions = {}): ResolvedLocksOptions {
  checkKnownOptions('lock', options, Object.keys(LOCK_DEFAULTS))
  return { ...durations('lock', options, LOCK_DEFAULTS), tls: options.tls }
}

export function resolveLockOptions(
  what: string,
  options: LockOptions = {},
  defaults: ResolvedLocksOptions,
): ResolvedLockOptions {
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
