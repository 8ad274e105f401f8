import { randomFillSync } from 'node:crypto'
import type { RandomWord } from './core/index.ts'

const POOL_WORDS = 2048

/**
 * Returns a source of random words from the operating system. It fetches them in batches, because a call costs more
 * than an id.
 */
export function randomWords(): RandomWord {
  const pool = new Uint32Array(POOL_WORDS)
  let next = POOL_WORDS
  return () => {
    if (next === POOL_WORDS) {
      randomFillSync(pool)
      next = 0
    }
    const word = pool[next] as number
    // Erased, so that a later memory dump does not reveal issued ids.
    pool[next++] = 0
    return word
  }
}
