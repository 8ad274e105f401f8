/** A prime: counts may rise in steps. */
const EVERY = 251

/**
 * For a map that transactions pass through: the same one, or by `count` now and then a copy. In V8 a table that a map has
 * outgrown points to the next. Once one of them is old, all later ones and their entries outlive every minor collection.
 */
export function renewed<Key, Value>(map: Map<Key, Value>, count: number): Map<Key, Value> {
  return count % EVERY === 0 ? new Map(map) : map
}
