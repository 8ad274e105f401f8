import {
  type Clock,
  checkFunction,
  checkKnownOptions,
  invalidOption,
  wholeNumberOption,
} from '../../../platform/base/index.ts'
import type { IncomingCall } from '../call/interceptors.ts'
import type { DedupeStore } from './dedupe-store.ts'
import { MemoryDedupeStore } from './memory-store.ts'

/** Options for deduplicating calls that carry an idempotency key. */
export interface DeduplicateOptions {
  /** Time for which keys are kept, in ms. Default 600,000; 1,000 to 86,400,000. A later duplicate runs again. */
  readonly ttlMs?: number
  /**
   * Maximum number of results; above it the oldest is evicted. Default 10,000. A repeat of one of the last million evicted keys
   * fails with `RPC_KEY_UNANSWERED`.
   */
  readonly maxEntries?: number
  /** Maximum size of keys and results, in bytes; above it the oldest are evicted. Default 16 MiB. */
  readonly maxBytes?: number
  /**
   * A store to use instead of memory, such as `openDedupeLog(folder)` or a shared one. It excludes the limits above.
   */
  readonly store?: DedupeStore
  /**
   * Returns the user or tenant to whom the call's key belongs, such as `(call) => call.metadata.user`. Equal keys of different
   * scopes are different keys. It runs before the interceptors. By default, and if it returns nothing, all callers of one
   * principal share their keys, and a repeat with other metadata fails with `RPC_KEY_REUSED`.
   */
  readonly scope?: (call: IncomingCall) => string | null | undefined | PromiseLike<string | null | undefined>
}

export const DEDUPLICATE_DEFAULTS: Required<Omit<DeduplicateOptions, 'store' | 'scope'>> = {
  ttlMs: 600_000,
  maxEntries: 10_000,
  maxBytes: 16 * 1024 * 1024,
}

const STORE_ID = /^[A-Za-z0-9_-]{1,64}$/

export interface ResolvedDeduplicateOptions {
  readonly store: DedupeStore
  readonly scope: DeduplicateOptions['scope']
}

/** Returns undefined for `false`: keys are then only passed to the handler. */
export function resolveDeduplicateOptions(
  where: string,
  clock: Clock,
  options: DeduplicateOptions | false | undefined = {},
): ResolvedDeduplicateOptions | undefined {
  if (options === false) return undefined
  if (typeof options !== 'object' || options === null)
    throw invalidOption(where, 'deduplicate', options, 'an object, or false')
  checkKnownOptions(`${where}.deduplicate`, options, [...Object.keys(DEDUPLICATE_DEFAULTS), 'store', 'scope'])

  const { store, scope, ...limits } = options
  if (scope !== undefined) checkFunction(where, 'deduplicate.scope', scope)
  return {
    scope,
    store: store === undefined ? memoryStore(where, clock, limits) : checkedStore(where, limits, store),
  }
}

function memoryStore(where: string, clock: Clock, options: DeduplicateOptions): DedupeStore {
  const d = DEDUPLICATE_DEFAULTS
  const number = (name: keyof typeof d, min: number, max: number): number =>
    wholeNumberOption(where, `deduplicate.${name}`, options[name], d[name], min, max)
  return new MemoryDedupeStore(clock, {
    ttlMs: number('ttlMs', 1_000, 86_400_000),
    maxEntries: number('maxEntries', 1, 10_000_000),
    maxBytes: number('maxBytes', 1024, 2 ** 40),
  })
}

function checkedStore(where: string, limits: DeduplicateOptions, store: DedupeStore): DedupeStore {
  if (Object.keys(limits).length > 0)
    throw invalidOption(
      where,
      'deduplicate',
      ['store', ...Object.keys(limits)],
      'a store alone: it has its own limits',
    )
  if (typeof store?.begin !== 'function' || typeof store.answer !== 'function')
    throw invalidOption(
      where,
      'deduplicate.store',
      store,
      'a DedupeStore, such as await openDedupeLog(folder)',
    )
  if (store.id !== undefined && !STORE_ID.test(store.id))
    throw invalidOption(where, 'deduplicate.store.id', store.id, '1 to 64 letters, digits, - or _')
  return store
}
