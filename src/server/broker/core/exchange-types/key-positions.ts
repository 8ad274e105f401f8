/**
 * The routing keys of a message, prepared for matching all of them in one traversal (shift-and: Baeza-Yates and Gonnet
 * 1992). A set of positions is a bigint. Each key has one bit before each word, one after the last word, and a guard
 * bit that stops a borrow.
 */
export class KeyPositions {
  readonly keys: readonly string[]
  /** The positions before the first word and after the last word of each key. */
  readonly starts: bigint = 0n
  readonly ends: bigint = 0n
  /** The positions before the occurrences of each word. */
  readonly before: Map<string, bigint> = new Map()

  constructor(keys: readonly string[]) {
    this.keys = keys
    let position = 1n
    for (const key of keys) {
      this.starts |= position
      for (const word of wordsOf(key)) {
        this.before.set(word, (this.before.get(word) ?? 0n) | position)
        position <<= 1n
      }
      this.ends |= position
      position <<= 2n
    }
  }

  /** Returns the positions that are reachable from `positions` by matching one word of a pattern. */
  after(positions: bigint, word: string): bigint {
    if (word === '*') return (positions & ~this.ends) << 1n
    if (word !== '#') return (positions & (this.before.get(word) ?? 0n)) << 1n
    // In each key, set the lowest active position and all later ones: subtracting 1 flips the bits up to the lowest set
    // bit.
    const guards = this.ends << 1n
    const all = guards - this.starts
    return (~((positions | guards) - this.starts) | positions) & all
  }
}

/** Splits a key into words. The empty key has no words. */
export function wordsOf(key: string): string[] {
  return key === '' ? [] : key.split('.')
}
