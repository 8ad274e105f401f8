/**
 * A 64-bit hash of a state. The probability of a collision among n states is about n² / 2⁶⁵: one in a million for five
 * million states.
 */
export class Fingerprint {
  #low = SEED_LOW
  #high = SEED_HIGH

  reset(): void {
    this.#low = SEED_LOW
    this.#high = SEED_HIGH
  }

  number(value: number): void {
    if (value === (value | 0)) this.#word(value)
    else if (Number.isSafeInteger(value)) {
      this.#word(value | 0)
      this.#word(Math.floor(value / 2 ** 32) ^ WIDE)
    } else this.text(String(value))
  }

  text(value: string): void {
    const { length } = value
    this.#word(length)
    let at = 0
    for (; at + 1 < length; at += 2) this.#word(value.charCodeAt(at) | (value.charCodeAt(at + 1) << 16))
    if (at < length) this.#word(value.charCodeAt(at))
  }

  bytes(value: Uint8Array): void {
    const { length } = value
    this.#word(length)
    let at = 0
    for (; at + 3 < length; at += 4)
      this.#word(value[at]! | (value[at + 1]! << 8) | (value[at + 2]! << 16) | (value[at + 3]! << 24))
    for (; at < length; at++) this.#word(value[at]!)
  }

  /** Adds plain data: JSON values, bytes and `undefined`. The order of fields matters. */
  value(value: unknown): void {
    if (typeof value === 'number') this.number(value)
    else if (typeof value === 'string') {
      this.#word(KIND.text)
      this.text(value)
    } else if (value instanceof Uint8Array) {
      this.#word(KIND.bytes)
      this.bytes(value)
    } else if (Array.isArray(value)) {
      this.#word(KIND.list)
      this.#word(value.length)
      for (const item of value) this.value(item)
    } else if (typeof value === 'object' && value !== null) {
      this.#word(KIND.object)
      for (const name in value) {
        this.text(name)
        this.value(value[name as keyof typeof value])
      }
      this.#word(KIND.end)
    } else {
      this.#word(KIND.other)
      this.text(String(value))
    }
  }

  /** The lower 32 bits of the hash, unsigned. */
  get low(): number {
    return scattered(this.#low ^ rotated(this.#high, 16)) >>> 0
  }

  get high(): number {
    return scattered((this.#high + Math.imul(this.#low, ODD_LOW)) | 0) >>> 0
  }

  /** The rounds of MurmurHash3, with constants of their own in each half. */
  #word(word: number): void {
    const mixed = Math.imul(rotated(Math.imul(word, ODD_LOW), 15), ODD_HIGH)
    this.#low = (Math.imul(rotated(this.#low ^ mixed, 13), 5) + 0xe6546b64) | 0
    this.#high = (Math.imul(rotated((this.#high + mixed) | 0, 17), 9) + 0x38b34ae5) | 0
  }
}

const SEED_LOW = 0x9e3779b9 | 0
const SEED_HIGH = 0x7f4a7c15
const ODD_LOW = 0xcc9e2d51
const ODD_HIGH = 0x1b873593
/** Type tags, chosen so that they do not collide with small numbers. */
const KIND = {
  text: 0x6a09e667,
  bytes: 0x3c6ef372,
  list: 0x510e527f,
  object: 0x1f83d9ab,
  end: 0x5be0cd19,
  other: 0x428a2f98,
}
/** Marks the second word of a number that has two. */
const WIDE = 0x5bd1e995

function rotated(value: number, by: number): number {
  return (value << by) | (value >>> (32 - by))
}

function scattered(value: number): number {
  const half = Math.imul(value ^ (value >>> 16), 0x85ebca6b)
  const most = Math.imul(half ^ (half >>> 13), 0xc2b2ae35)
  return most ^ (most >>> 16)
}
