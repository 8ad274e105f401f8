/** A prime, because counts may rise in steps. */
const EVERY = 251

/**
 * Returns the map itself, or periodically (by `count`) a copy. In V8, a map's outgrown hash table points to its
 * successor. Once one table is in the old generation, all later tables and their entries survive every minor
 * collection; a copy breaks the chain.
 */
export function renewed<Key, Value>(map: Map<Key, Value>, count: number): Map<Key, Value> {
  return count % EVERY === 0 ? new Map(map) : map
}
