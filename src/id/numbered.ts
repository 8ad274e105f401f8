import { idError, type Uint64 } from './core/index.ts'

/** Converts a counter value into two words. */
export function uint64Of(number: number): Uint64 {
  if (!Number.isSafeInteger(number))
    throw idError('ID_SOURCE_FAILED', `the counter is beyond 2^53: ${number}`)
  return { high: Math.floor(number / 2 ** 32), low: number % 2 ** 32 }
}
