import { LRUCache } from 'lru-cache'

/**
 * Creates an LRU cache for a limit that the user sets. The option `max` would allocate the arrays for all entries at once,
 * and the limit can be a million.
 */
export function growingLru<Value extends object>(entriesMax: number): LRUCache<string, Value> {
  return new LRUCache({ maxSize: entriesMax, sizeCalculation: () => 1 })
}
