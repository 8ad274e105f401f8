/** A prime, because counts may rise in steps. */
const EVERY = 251

/**
 * Returns the map itself, or periodically (by `count`) a copy. In V8, a map's outgrown hash table points to its
 * successor. Once one table is in the old generation, all later tables and their entries survive every minor
 * collection; a copy breaks the chain.
 *
 * Measured on Node 20 with an old map of 16 live entries of 800 bytes: a million pairs of `set` and `delete` take 0.5 s
 * of CPU and no major collection with the copies, and 2.8 s and 27 major collections without them.
 */
export function renewed<Key, Value>(map: Map<Key, Value>, count: number): Map<Key, Value> {
  return count % EVERY === 0 ? new Map(map) : map
}
