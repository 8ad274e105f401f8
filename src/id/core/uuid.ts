import { idError } from './errors.ts'
import { hex16, hex32 } from './hex.ts'

/** Returns a cryptographically random integer in [0, 2^32). */
export type RandomWord = () => number

/** Largest clock rollback during which ids keep increasing, in ms. */
const BACK_MS_MAX = 10_000

/** The counter starts in the lower half of its range, which leaves room to increment. */
const COUNTER_BITS = 26

/**
 * Generates version 7 UUIDs (RFC 9562 §5.7): 48 bits of time in ms, a 26-bit counter with a random start in each ms
 * (§6.2, method 1), and 48 random bits. They increase within one process.
 */
export class UuidV7 {
  readonly #random: RandomWord
  #timeMs = 0
  #counter = 0
  /** The formatted timestamp. */
  #prefix = ''

  constructor(random: RandomWord) {
    this.#random = random
  }

  next(nowMs: number): string {
    if (nowMs > this.#timeMs || nowMs < this.#timeMs - BACK_MS_MAX) this.#begin(nowMs)
    else if (++this.#counter === 2 ** COUNTER_BITS) this.#begin(this.#timeMs + 1)
    const high = 0x7000 | (this.#counter >>> 14)
    const low = 0x8000 | (this.#counter & 0x3fff)
    const random = this.#random()
    return `${this.#prefix}-${hex16(high)}-${hex16(low)}-${hex16(random)}${hex32(this.#random())}`
  }

  #begin(timeMs: number): void {
    this.#timeMs = timeMs
    this.#counter = this.#random() >>> (32 - COUNTER_BITS + 1)
    this.#prefix = `${hex32(Math.floor(timeMs / 2 ** 16))}-${hex16(timeMs % 2 ** 16)}`
  }
}

/** A UUID of version 4: 122 random bits. */
export function uuidV4(random: RandomWord): string {
  const [a, b, c, d] = [random(), random(), random(), random()]
  const version = 0x4000 | (b & 0x0fff)
  const variant = 0x8000 | (c >>> 18)
  return `${hex32(a)}-${hex16(b >>> 16)}-${hex16(version)}-${hex16(variant)}-${hex16(c)}${hex32(d)}`
}

const UUID = /^[0-9a-f]{8}-[0-9a-f]{4}-([0-9a-f])[0-9a-f]{3}-[89ab][0-9a-f]{3}-[0-9a-f]{12}$/i

/** Returns the version of a UUID, and for version 7 its time. Fails with `ID_INVALID`. */
export function splitUuid(uuid: string): { readonly version: number; readonly timeMs?: number } {
  const found = UUID.exec(uuid)
  if (!found)
    throw idError(
      'ID_INVALID',
      `${JSON.stringify(String(uuid).slice(0, 40))} is not a UUID of RFC 9562: expected 8-4-4-4-12 hexadecimal digits`,
    )
  const version = Number.parseInt(found[1] as string, 16)
  if (version !== 7) return { version }
  return { version, timeMs: Number.parseInt(uuid.slice(0, 8) + uuid.slice(9, 13), 16) }
}
