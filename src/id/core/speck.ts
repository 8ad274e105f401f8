import { assert } from '../../platform/base/index.ts'
import type { Uint64 } from './uint64.ts'

/** Speck64/128 (Beaulieu et al., "The Simon and Speck Families of Lightweight Block Ciphers", 2013, §4). */
const ROUNDS = 27
const KEY_WORDS = 4

/** A permutation of all 64-bit numbers for each key of 128 bits. */
export class Speck {
  readonly #roundKeys = new Uint32Array(ROUNDS)

  /** Words from the highest to the lowest, as the paper writes them. */
  constructor(key: readonly number[]) {
    assert(key.length === KEY_WORDS, 'a key has four words')
    const [third, second, first, word] = key as [number, number, number, number]
    const rest = [first, second, third]
    let roundKey = word
    for (let round = 0; round < ROUNDS; round++) {
      this.#roundKeys[round] = roundKey
      const mixed = ((rotateRight(rest[round % 3] as number, 8) + roundKey) ^ round) >>> 0
      rest[round % 3] = mixed
      roundKey = (rotateLeft(roundKey, 3) ^ mixed) >>> 0
    }
  }

  encrypt({ high, low }: Readonly<Uint64>): Uint64 {
    let x = high
    let y = low
    for (const key of this.#roundKeys) {
      x = ((rotateRight(x, 8) + y) ^ key) >>> 0
      y = (rotateLeft(y, 3) ^ x) >>> 0
    }
    return { high: x, low: y }
  }

  decrypt({ high, low }: Readonly<Uint64>): Uint64 {
    let x = high
    let y = low
    for (let round = ROUNDS - 1; round >= 0; round--) {
      y = rotateRight((y ^ x) >>> 0, 3)
      x = rotateLeft((((x ^ (this.#roundKeys[round] as number)) >>> 0) - y) >>> 0, 8)
    }
    return { high: x, low: y }
  }
}

function rotateRight(word: number, by: number): number {
  return ((word >>> by) | (word << (32 - by))) >>> 0
}

function rotateLeft(word: number, by: number): number {
  return ((word << by) | (word >>> (32 - by))) >>> 0
}
