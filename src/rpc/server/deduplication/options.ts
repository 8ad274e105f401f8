import { type Clock, checkKnownOptions, invalidOption, wholeNumberOption } from '../../../base/index.ts'
import type { DedupeStore } from './dedupe-store.ts'
import { MemoryDedupeStore } from './memory-store.ts'

/** Options for deduplicating calls that carry an idempotency key. */
export interface DeduplicateOptions {
  /** Time for which keys are kept, in ms. Default 600 000; 1 000 to 86 400 000. A later duplicate runs again. */
  readonly ttlMs?: number
  /** Maximum number of keys; above it the oldest result is evicted. Default 10 000. */
  readonly maxEntries?: number
  /** Maximum size of keys and results, in bytes; above it the oldest are evicted. Default 16 MiB. */
  readonly maxBytes?: number
  /**
   * A store to use instead of memory, such as `openDedupeLog(folder)` or a shared one. It excludes the other options.
   */
  readonly store?: DedupeStore
}

export const DEDUPLICATE_DEFAULTS: Required<Omit<DeduplicateOptions, 'store'>> = {
  ttlMs: 600_000,
  maxEntries: 10_000,
  maxBytes: 16 * 1024 * 1024,
}

const STORE_ID = /^[A-Za-z0-9_-]{1,64}$/

/** Returns undefined for `false`: keys are then only passed to the handler. */
export function resolveDedupeStore(
  where: string,
  clock: Clock,
  options: DeduplicateOptions | false | undefined = {},
): DedupeStore | undefined {
  if (options === false) return undefined
  if (typeof options !== 'object' || options === null)
    throw invalidOption(where, 'deduplicate', options, 'an object, or false')
  const d = DEDUPLICATE_DEFAULTS
  checkKnownOptions(`${where}.deduplicate`, options, [...Object.keys(d), 'store'])
  const { store } = options
  if (store !== undefined) return checkedStore(where, options, store)
  const number = (name: keyof typeof d, min: number, max: number): number =>
    wholeNumberOption(where, `deduplicate.${name}`, options[name], d[name], min, max)
  return new MemoryDedupeStore(clock, {
    ttlMs: number('ttlMs', 1_000, 86_400_000),
    maxEntries: number('maxEntries', 1, 10_000_000),
    maxBytes: number('maxBytes', 1024, 2 ** 40),
  })
}

function checkedStore(where: string, options: DeduplicateOptions, store: DedupeStore): DedupeStore {
  if (Object.keys(options).length > 1)
    throw invalidOption(where, 'deduplicate', Object.keys(options), 'a store alone: it has its own limits')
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
