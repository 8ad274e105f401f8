import { idError } from './errors.ts'
import type { Uint64 } from './uint64.ts'

/**
 * Both alphabets are in byte order, so fixed-length ids sort like their numbers, also in databases. Base 32 is
 * Crockford's, without letters that look like digits.
 */
const BASE32 = '0123456789abcdefghjkmnpqrstvwxyz'
export const BASE62 = '0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz'

const BASE32_DIGITS = 13
export const BASE62_DIGITS = 11

export function toBase32({ high, low }: Readonly<Uint64>): string {
  let text = ''
  for (let shift = 28; shift >= 3; shift -= 5) text += BASE32[(high >>> shift) & 31]
  text += BASE32[((high & 7) << 2) | (low >>> 30)]
  for (let shift = 25; shift >= 0; shift -= 5) text += BASE32[(low >>> shift) & 31]
  return text
}

export function fromBase32(text: string): Uint64 {
  const id = parse(text.toLowerCase(), BASE32, BASE32_DIGITS)
  if (id === undefined) throw invalid(text, `${BASE32_DIGITS} digits of Crockford's base 32`)
  return id
}

/** 62^5 */
const FIVE_DIGITS = 916_132_832

export function toBase62(id: Readonly<Uint64>): string {
  const rest = { ...id }
  const low = divide(rest, FIVE_DIGITS)
  const high = rest.high * 2 ** 32 + rest.low
  return digits(high, BASE62_DIGITS - 5) + digits(low, 5)
}

export function fromBase62(text: string): Uint64 {
  const id = parse(text, BASE62, BASE62_DIGITS)
  if (id === undefined) throw invalid(text, `${BASE62_DIGITS} letters and digits`)
  return id
}

function digits(value: number, count: number): string {
  let text = ''
  for (let left = count, rest = value; left > 0; left--) {
    text = BASE62[rest % 62] + text
    rest = Math.floor(rest / 62)
  }
  return text
}

/** Divides `id` in place and returns the remainder. Works in 16-bit limbs, so that each step is exact in a double. */
function divide(id: Uint64, by: number): number {
  const parts = [id.high >>> 16, id.high & 0xffff, id.low >>> 16, id.low & 0xffff]
  let remainder = 0
  const quotient = parts.map((part) => {
    const dividend = remainder * 0x10000 + part
    remainder = dividend % by
    return Math.floor(dividend / by)
  }) as [number, number, number, number]
  id.high = quotient[0] * 0x10000 + quotient[1]
  id.low = quotient[2] * 0x10000 + quotient[3]
  return remainder
}

/** Returns undefined for a wrong length, a wrong digit, or a value above 64 bits. */
function parse(text: string, alphabet: string, length: number): Uint64 | undefined {
  if (text.length !== length) return undefined
  let high = 0
  let low = 0
  for (const letter of text) {
    const digit = alphabet.indexOf(letter)
    if (digit < 0) return undefined
    const next = low * alphabet.length + digit
    low = next % 2 ** 32
    high = high * alphabet.length + Math.floor(next / 2 ** 32)
    if (high >= 2 ** 32) return undefined
  }
  return { high, low }
}

function invalid(text: unknown, allowed: string): Error {
  return idError(
    'ID_INVALID',
    `${JSON.stringify(String(text).slice(0, 40))} is not an id: expected ${allowed}`,
  )
}
