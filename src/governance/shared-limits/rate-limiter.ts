import { hash } from 'node:crypto'
import {
  booleanOption,
  boundedWait,
  checkKnownOptions,
  checkWaitOptions,
  invalidOption,
  TIMER_MS_MAX,
  wholeNumberOption,
} from '../../platform/base/index.ts'
import { peerTimers } from '../../platform/host/index.ts'
import { governanceError, isLimitName, LIMIT_NAMES } from '../core/index.ts'
import type { LimitStore, PermitSource } from './limit-store.ts'
import { LocalWindows } from './local-windows.ts'
import type { WindowCount } from './window-store.ts'

export interface RateLimiterOptions {
  /** Number of takes that a key is allowed in one window, from 1 to 1,000,000,000. */
  readonly permits: number
  /** Length of a window, in ms, up to 366 days. A key's window begins with its first take. */
  readonly windowMs: number
  /**
   * Default true: all processes count together, in the store of shared limits. With false, this process counts on its own, in
   * memory, for up to 100,000 keys at a time.
   */
  readonly shared?: boolean
}

export interface RateLimiterCallOptions {
  /** Longest wait, in ms, after which the call fails with `GOVERNANCE_TIMEOUT`. Without it, `limits.timeoutMs` applies. */
  readonly timeoutMs?: number
  /** Aborting rejects the call with the signal's reason. A request that was already made may still take effect. */
  readonly signal?: AbortSignal
}

export interface RateLimitResult {
  /** False if the key had no permit left in its window. */
  readonly allowed: boolean
  /** Number of permits that the key has left after this take. */
  readonly remaining: number
  /** Time until the window ends and the key has all permits again, in whole ms and at least 1. */
  readonly resetMs: number
}

/**
 * A fixed-window rate limit for each key, such as a user name or an address. A key is any string. The calls fail with
 * `GOVERNANCE_STORE_UNAVAILABLE` while the store is down.
 */
export interface RateLimiter {
  /** Takes one permit of the key. A refused take does not extend the window. */
  take(key: string, options?: RateLimiterCallOptions): Promise<RateLimitResult>
  /** Gives the key all its permits back, as after a successful login. */
  reset(key: string, options?: RateLimiterCallOptions): Promise<void>
}

const PERMITS_MAX = 1_000_000_000
const WINDOW_MS_MAX = 366 * 24 * 3_600_000
const LOCAL_KEYS_MAX = 100_000

/** The windows of one limiter, by the digest of their key. */
interface Windows {
  count(digest: string, options: RateLimiterCallOptions): Promise<WindowCount> | WindowCount
  reset(digest: string, options: RateLimiterCallOptions): Promise<void> | void
}

/** Creates the limiters of one application. Those with the same name and `windowMs` have the same counts. */
export class RateLimiters {
  readonly #store: (name: string) => LimitStore
  readonly #allowEviction: boolean
  readonly #local = new Map<string, Windows>()

  /** `store` throws if there is none for the limiter of that name. */
  constructor(store: (name: string) => LimitStore, allowEviction: boolean) {
    this.#store = store
    this.#allowEviction = allowEviction
  }

  create(name: string, options: RateLimiterOptions): RateLimiter {
    if (typeof name !== 'string' || !isLimitName(name))
      throw invalidOption('limiter', 'name', name, LIMIT_NAMES)
    const where = `limiter ${name}`
    checkKnownOptions(where, options, ['permits', 'windowMs', 'shared'])
    const permits = requiredNumber(where, 'permits', options.permits, PERMITS_MAX)
    const windowMs = requiredNumber(where, 'windowMs', options.windowMs, WINDOW_MS_MAX)
    const isShared = booleanOption(where, 'shared', options.shared, true)

    const windows = isShared ? this.#sharedWindows(name, windowMs) : this.#localWindows(name, windowMs)
    return {
      async take(key, call = {}) {
        checkCall(where, key, call)
        const { count, resetMs } = await windows.count(digestOf(key), call)
        return { allowed: count <= permits, remaining: Math.max(0, permits - count), resetMs }
      },
      async reset(key, call = {}) {
        checkCall(where, key, call)
        await windows.reset(digestOf(key), call)
      },
    }
  }

  #sharedWindows(name: string, windowMs: number): Windows {
    // `openLimitStore` returns no other implementation.
    const source = this.#store(name) as PermitSource
    const allowEviction = this.#allowEviction
    return {
      count(digest, call) {
        const request = { window: `${name}@${windowMs}@${digest}`, windowMs, allowEviction }
        return waitFor(name, call, () =>
          source.onWindow(request.window, call.timeoutMs, (store, timeoutMs) =>
            store.count(request, timeoutMs),
          ),
        )
      },
      reset(digest, call) {
        const window = `${name}@${windowMs}@${digest}`
        return waitFor(name, call, () =>
          source.onWindow(window, call.timeoutMs, (store, timeoutMs) => store.reset(window, timeoutMs)),
        )
      },
    }
  }

  #localWindows(name: string, windowMs: number): Windows {
    const id = `${name}@${windowMs}`
    const windows = this.#local.get(id) ?? windowsInMemory(name, windowMs)
    this.#local.set(id, windows)
    return windows
  }
}

function windowsInMemory(name: string, windowMs: number): Windows {
  const windows = new LocalWindows(windowMs, LOCAL_KEYS_MAX)
  return {
    count(digest) {
      const counted = windows.count(performance.now(), digest)
      if (counted !== undefined) return counted
      throw governanceError(
        'GOVERNANCE_STORE_UNAVAILABLE',
        `limiter ${name} counts ${LOCAL_KEYS_MAX} keys in this process, and takes no other until a window ends; for more keys, use a shared limiter on Redis`,
      )
    },
    reset: (digest) => windows.reset(digest),
  }
}

/** The request outlives an abort or a short timeout, because only its own timeout shows that the store is down. */
function waitFor<Result>(
  name: string,
  { signal, timeoutMs = Number.POSITIVE_INFINITY }: RateLimiterCallOptions,
  request: () => Promise<Result>,
): Promise<Result> {
  if (signal === undefined && timeoutMs === Number.POSITIVE_INFINITY) return request()

  const timedOut = (): Error =>
    governanceError('GOVERNANCE_TIMEOUT', `limiter ${name}: the store did not answer within ${timeoutMs} ms`)
  return boundedWait(peerTimers, { signal, timeoutMs, timedOut }, (resolve, reject) => {
    request().then(resolve, reject)
    return () => {}
  })
}

function requiredNumber(where: string, name: string, value: unknown, max: number): number {
  if (value === undefined) throw invalidOption(where, name, value, `a whole number from 1 to ${max}`)
  return wholeNumberOption(where, name, value, 0, 1, max)
}

function checkCall(where: string, key: unknown, options: RateLimiterCallOptions): void {
  if (typeof key !== 'string') throw invalidOption(where, 'key', key, 'a string')
  checkWaitOptions(where, options)
  wholeNumberOption(where, 'timeoutMs', options.timeoutMs, 0, 1, TIMER_MS_MAX)
  options.signal?.throwIfAborted()
}

/**
 * 132 bits of SHA-256, which bound the size of a key and keep its text out of the store. UTF-8 would give all unpaired
 * surrogates the same bytes.
 */
function digestOf(key: string): string {
  return hash('sha256', Buffer.from(key, 'utf16le'), 'base64url').slice(0, 22)
}
