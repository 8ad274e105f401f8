import type { Flavor } from './catalog.ts'
import { compareDecimals, type Decimal, formatDecimal, parseDecimal } from './decimal.ts'
import { dalError } from './errors.ts'
import { withoutTrailingSpaces } from './keys.ts'
import { parseMicros } from './time.ts'

/**
 * A value before it is decoded: the server's text on PostgreSQL and MySQL (bytes for MySQL's binary types), the stored value
 * on SQLite. Merges work on these, because a `Date` or a `number` would lose digits.
 */
export type RawValue = string | number | bigint | Uint8Array | null
export type RawRow = readonly RawValue[]

/** The way in which the raw values of a result column compare. */
export type ValueType =
  | 'integer'
  | 'decimal'
  | 'double'
  /** Single precision: it can be compared, but a merged sum would be rounded differently. */
  | 'float'
  | 'text'
  /** Text whose trailing spaces do not count. */
  | 'padded-text'
  /** The raw values sort as they are: booleans, UUIDs, bytes, MySQL's dates. */
  | 'ordered'
  /** MySQL's BIT: a column has bytes of one length, but an expression may have decimal digits. */
  | 'bits'
  | 'timestamp'
  | 'enum'
  /** SQLite: each value has a type of its own. */
  | 'dynamic'
  | 'other'

/** An expression that a merge compares. Indexes count from the first hidden column. */
export interface Operand {
  readonly value: number
  /** The column that describes the collation of a text value: see `collationHelper` in merge-plan.ts. */
  readonly helper?: number | undefined
  /** The type of a column that is declared as an enum. */
  readonly enumType?: string | undefined
  /** The clause and expression, for error messages. */
  readonly label: string
}

/** MySQL's weight string in hexadecimal, and the weight with which the shorter of two is padded. */
interface Weights {
  readonly weights: string
  readonly pad: string
}

export type SortKey = RawValue | Decimal | Weights

export interface MergeContext {
  readonly flavor: Flavor
  readonly defaultCollation: DefaultCollation
}

/** PostgreSQL: the default collations of the sources all sort by code point, are one other collation, or differ. */
export type DefaultCollation = 'binary' | 'shared' | 'mixed'

export type Purpose = 'order' | 'equality'

/** An order that only PostgreSQL knows. The names are SQL, as the server has printed them. */
export type SourceOrder = { readonly collation: string } | { readonly enumType: string }

/** The position of each value in such an order. Equal values have the same. */
export interface Ranks {
  readonly order: SourceOrder
  readonly byValue: ReadonlyMap<string, number>
}

const DEFAULT_COLLATION = '"default"'

const POSTGRES_BINARY = /^(?:pg_catalog\.)?"?(?:C|POSIX|C\.utf8|C\.UTF-8|ucs_basic|pg_c_utf8)"?$/
/** Collations with one level of weights, or without padding. */
const MYSQL_REPRODUCIBLE =
  /^(?:utf8|utf8mb3|utf8mb4|ascii|latin1)_(?:(?:nopad_)?bin|(?:general|unicode|unicode_520|swedish|uca1400_ai)(?:_nopad)?_ci|0900_\w+)$/

/** Undefined if values with this helper need no ranks from a source, or could not be compared by them either. */
export function sourceOrderOf(
  type: ValueType,
  { enumType }: Operand,
  helper: RawValue | undefined,
  purpose: Purpose,
  context: MergeContext,
): SourceOrder | undefined {
  if (context.flavor !== 'postgres') return undefined
  if (enumType !== undefined) return type === 'other' && purpose === 'order' ? { enumType } : undefined
  if (!type.endsWith('text') || typeof helper !== 'string' || isBytewise(helper, purpose, context))
    return undefined
  return helper === DEFAULT_COLLATION && context.defaultCollation === 'mixed'
    ? undefined
    : { collation: helper }
}

/** The text by which a value is ranked. */
export function rankedText(raw: string, type: ValueType): string {
  return type === 'padded-text' ? withoutTrailingSpaces(raw) : raw
}

export function isDefaultCollation(helper: RawValue | undefined): boolean {
  return helper === DEFAULT_COLLATION
}

function isBytewise(
  helper: RawValue | undefined,
  purpose: Purpose,
  { defaultCollation }: MergeContext,
): boolean {
  // The default collation of a database is always deterministic: only identical texts are equal.
  if (helper === DEFAULT_COLLATION) return defaultCollation === 'binary' || purpose === 'equality'
  return POSTGRES_BINARY.test(String(helper))
}

/** Makes the function that turns a raw value and its helper into a key. Fails if the comparison cannot be reproduced. */
export function sortKeyOf(
  type: ValueType,
  { enumType, label }: Operand,
  purpose: Purpose,
  context: MergeContext,
  ranks?: Ranks,
): (raw: NonNullable<RawValue>, helper: RawValue | undefined) => SortKey {
  const unsupported = (problem: string): Error =>
    dalError(
      'DAL_MERGE_UNSUPPORTED',
      `${label} ${problem}; cast it to a number, a time or text, or filter by one shard key`,
    )
  if (enumType !== undefined || type === 'enum') {
    if (purpose === 'equality') return (raw) => raw
    if (context.flavor === 'postgres' && type === 'other') return (raw) => ranks!.byValue.get(raw as string)!
    throw unsupported('is an enum whose order is not known across shards')
  }
  switch (type) {
    case 'integer':
      return (raw) => ((raw as string).length < 16 ? Number(raw) : BigInt(raw as string))
    case 'decimal':
      return (raw) => parseDecimal(raw as string) ?? Number(raw)
    case 'double':
    case 'float':
      return Number
    case 'ordered':
      return (raw) => raw
    case 'bits':
      return (raw) => Uint8Array.of((raw as Uint8Array).length, ...(raw as Uint8Array))
    case 'timestamp':
      return (raw) => parseMicros(raw as string) ?? specialTime(raw as string, unsupported)
    case 'dynamic':
      return (raw, helper) => (typeof raw === 'string' ? (helper ?? raw) : raw)
    case 'other':
      throw unsupported('has a type that cannot be compared across shards')
  }
  const refuse = (collation: unknown, advice: string): never => {
    const message = `${label} uses the collation ${collation}, which cannot be reproduced across shards; use ${advice} in the column or in the statement`
    throw dalError('DAL_COLLATION', message)
  }
  if (context.flavor === 'mysql')
    return (_, helper) => {
      const [collation = 'unknown', pad = '', weights] = String(helper ?? 'unknown').split(':')
      if (weights === undefined || !MYSQL_REPRODUCIBLE.test(collation))
        return refuse(collation, 'collate utf8mb4_bin')
      let end = weights.length
      while (pad !== '' && weights.endsWith(pad, end)) end -= pad.length
      return { weights: weights.slice(0, end), pad }
    }
  const ranked = ranks && 'collation' in ranks.order ? ranks.order.collation : undefined
  return (raw, helper) => {
    const text = rankedText(raw as string, type)
    if (ranked === undefined ? isBytewise(helper, purpose, context) : helper === ranked)
      return ranks ? ranks.byValue.get(text)! : text
    return refuse(
      helper ? `${helper} in only some shards, or with another locale in each source` : 'unknown',
      'collate "C"',
    )
  }
}

function specialTime(text: string, unsupported: (problem: string) => Error): number {
  if (text.endsWith('infinity')) return text.startsWith('-') ? -Infinity : Infinity
  throw unsupported('is a time that the server does not print in ISO style')
}

/** Compares two keys of one operand. Numbers sort before text and text before bytes, as in SQLite; NaN is the largest number. */
export function compareKeys(a: NonNullable<SortKey>, b: NonNullable<SortKey>): number {
  if (typeof a === 'number' && typeof b === 'number' && a - b !== 0 && !Number.isNaN(a - b)) return a - b
  const rank = rankOf(a)
  if (rank !== rankOf(b)) return rank - rankOf(b)
  if (typeof a === 'string') return compareCodePoints(a, b as string)
  if (a instanceof Uint8Array) return compareCodePoints(hexOf(a), hexOf(b as Uint8Array))
  if (typeof a === 'object' && 'weights' in a) {
    const { weights } = b as Weights
    const length = Math.max(a.weights.length, weights.length)
    return compareCodePoints(a.weights.padEnd(length, a.pad), weights.padEnd(length, a.pad))
  }
  if (typeof a === 'object' || typeof b === 'object') {
    const [x, y] = [a, b].map((key) =>
      typeof key === 'object' ? (key as Decimal) : parseDecimal(String(key)),
    )
    return x && y ? compareDecimals(x, y) : compareKeys(x ? 0 : a, y ? 0 : b)
  }
  if (Number.isNaN(a) || Number.isNaN(b)) return Number(Number.isNaN(a)) - Number(Number.isNaN(b))
  return a < (b as number) ? -1 : a > (b as number) ? 1 : 0
}

export function isNumeric(key: NonNullable<SortKey>): boolean {
  return rankOf(key) === 0
}

/** A text that two keys of one operand share exactly if they are equal. */
export function identityOf(key: SortKey): string {
  if (key === null) return ''
  if (typeof key === 'string') return `t${key}`
  if (typeof key !== 'object') return `n${Number.isInteger(key) ? BigInt(key) : key}`
  if (key instanceof Uint8Array) return `b${hexOf(key)}`
  if ('weights' in key) return `w${key.weights}`
  return `n${key.scale === 0 ? key.units : formatDecimal(key).replace(/\.?0*$/, '')}`
}

function rankOf(key: NonNullable<SortKey>): number {
  if (typeof key !== 'object') return typeof key === 'string' ? 1 : 0
  return key instanceof Uint8Array ? 2 : 'weights' in key ? 1 : 0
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
