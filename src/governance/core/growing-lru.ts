import { LRUCache } from 'lru-cache'

/** The members of `LRUCache` that governance uses. With them, the package's declarations need not load those of the library. */
export interface Lru<Value> {
  readonly size: number
  get(key: string): Value | undefined
  /** Like `get`, but it does not count as a use. */
  peek(key: string): Value | undefined
  set(key: string, value: Value): unknown
  delete(key: string): boolean
  /** The least recently used first. */
  rvalues(): Iterable<Value | undefined>
}

/**
 * Creates an LRU cache for a limit that the user sets. The option `max` would allocate the arrays for all entries at once,
 * and the limit can be a million.
 */
export function growingLru<Value extends object>(entriesMax: number): Lru<Value> {
  return new LRUCache<string, Value>({ maxSize: entriesMax, sizeCalculation: () => 1 })
}
