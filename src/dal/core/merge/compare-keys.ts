import { compareDecimals, type Decimal, formatDecimal, parseDecimal } from './decimal.ts'
import type { RawValue } from './raw-values.ts'

/** MySQL's weight string in hexadecimal, and the weight with which the shorter of two is padded. */
export interface Weights {
  readonly weights: string
  readonly pad: string
}

/** A value in a form that compares as it does in the database. sort-keys.ts makes these. */
export type SortKey = RawValue | Decimal | Weights

type Key = NonNullable<SortKey>
type NumericKey = number | bigint | Decimal

/** The classes of keys in their order. One column has several only on SQLite, which sorts them like this. */
const NUMBER = 0
const TEXT = 1
const BYTES = 2

/** Compares two keys of one operand: negative if `a` sorts first, and 0 if they are equal. */
export function compareKeys(a: Key, b: Key): number {
  // The most common case comes first. A NaN difference needs the rules below.
  if (typeof a === 'number' && typeof b === 'number' && !Number.isNaN(a - b)) return a - b

  const difference = classOf(a) - classOf(b)
  if (difference !== 0) return difference

  if (typeof a === 'string') return compareCodePoints(a, b as string)
  if (a instanceof Uint8Array) return compareCodePoints(hexOf(a), hexOf(b as Uint8Array))
  if (typeof a === 'object' && 'weights' in a) return compareWeights(a, b as Weights)
  return compareNumbers(a, b as NumericKey)
}

export function isNumeric(key: Key): boolean {
  return classOf(key) === NUMBER
}

/** A text that two keys of one operand share exactly if they are equal. Its first letter keeps 1 apart from '1'. */
export function identityOf(key: SortKey): string {
  if (key === null) return ''
  if (typeof key === 'string') return `t${key}`
  // A large `number` would print with an exponent, and so differ from the same `bigint`.
  if (typeof key !== 'object') return `n${Number.isInteger(key) ? BigInt(key) : key}`
  if (key instanceof Uint8Array) return `b${hexOf(key)}`
  if ('weights' in key) return `w${key.weights}`
  // 1.50 equals 1.5.
  return `n${key.scale === 0 ? key.units : formatDecimal(key).replace(/\.?0*$/, '')}`
}

function classOf(key: Key): number {
  if (typeof key === 'string') return TEXT
  if (typeof key !== 'object') return NUMBER
  if (key instanceof Uint8Array) return BYTES
  return 'weights' in key ? TEXT : NUMBER
}

/** NaN equals itself and is the largest number, as in PostgreSQL. */
function compareNumbers(a: NumericKey, b: NumericKey): number {
  if (typeof a === 'object' || typeof b === 'object') {
    const exactA = decimalOf(a)
    const exactB = decimalOf(b)
    if (exactA && exactB) return compareDecimals(exactA, exactB)
    // One is NaN or an infinity, which compares with any finite number as it does with 0.
    return compareNumbers(exactA ? 0 : a, exactB ? 0 : b)
  }

  if (Number.isNaN(a) || Number.isNaN(b)) return Number(Number.isNaN(a)) - Number(Number.isNaN(b))
  if (a < b) return -1
  return a > b ? 1 : 0
}

function decimalOf(key: NumericKey): Decimal | undefined {
  return typeof key === 'object' ? key : parseDecimal(String(key))
}

function compareWeights(a: Weights, b: Weights): number {
  const length = Math.max(a.weights.length, b.weights.length)
  return compareCodePoints(a.weights.padEnd(length, a.pad), b.weights.padEnd(length, a.pad))
}

/** The order of UTF-8 bytes. JavaScript's `<` compares UTF-16 units, and so puts emoji before U+E000 to U+FFFF. */
function compareCodePoints(a: string, b: string): number {
  const length = Math.min(a.length, b.length)
  for (let at = 0; at < length; at++)
    if (a.charCodeAt(at) !== b.charCodeAt(at)) return a.codePointAt(at)! - b.codePointAt(at)!
  return a.length - b.length
}

function hexOf(bytes: Uint8Array): string {
  return Array.from(bytes, (byte) => byte.toString(16).padStart(2, '0')).join('')
}
