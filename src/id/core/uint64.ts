/** A 64-bit id as two unsigned 32-bit words, which is several times faster than a bigint. */
export interface Uint64 {
  high: number
  low: number
}

const words = new Uint32Array(2)
const whole = new BigUint64Array(words.buffer)
whole[0] = 1n
/** Index of the low word, which depends on the machine's endianness. */
const LOW = words[0] === 1 ? 0 : 1
const HIGH = 1 - LOW

export function toBigInt({ high, low }: Readonly<Uint64>): bigint {
  words[HIGH] = high
  words[LOW] = low
  return whole[0] as bigint
}

/** `id` must be unsigned and below 2^64. */
export function fromBigInt(id: bigint): Uint64 {
  whole[0] = id
  return { high: words[HIGH] as number, low: words[LOW] as number }
}
