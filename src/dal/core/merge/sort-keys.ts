// Turns the raw values of a column into keys that compare as the database compares the values.
import { assert } from '../../../platform/base/index.ts'
import type { Flavor } from '../catalog.ts'
import { dalError } from '../errors.ts'
import { withoutTrailingSpaces } from '../keys.ts'
import { rulesOf } from '../rules-by-engine.ts'
import { parseMicros } from '../time.ts'
import type { SortKey, Weights } from './compare-keys.ts'
import { parseDecimal } from './decimal.ts'
import type { Operand } from './merge-plan.ts'
import type { RawValue, ValueType } from './raw-values.ts'

export interface MergeContext {
  readonly flavor: Flavor
  readonly defaultCollation: DefaultCollation
}

/** PostgreSQL: the default collations of the sources all sort by code point, are one other collation, or differ. */
export type DefaultCollation = 'binary' | 'shared' | 'mixed'

/** Grouping only needs to know which values are equal, which is possible for more types than sorting. */
export type Purpose = 'order' | 'equality'

/** An order that only PostgreSQL knows. The names are SQL, as the server has printed them. */
export type SourceOrder = { readonly collation: string } | { readonly enumType: string }

/** The position of each value in such an order. Equal values have the same. */
export interface Ranks {
  readonly order: SourceOrder
  readonly byValue: ReadonlyMap<string, number>
}

/** Gives the key of a value. `helper` is the value of the column that describes its collation. */
type KeyOf = (raw: NonNullable<RawValue>, helper: RawValue | undefined) => SortKey

/** The result of `pg_collation_for` for the collation of the database. */
const DEFAULT_COLLATION = '"default"'
/** The collations of PostgreSQL that sort by code point. */
const POSTGRES_BINARY = /^(?:pg_catalog\.)?"?(?:C|POSIX|C\.utf8|C\.UTF-8|ucs_basic|pg_c_utf8)"?$/
/** The collations of MySQL whose weight strings can be compared: those with one level of weights, or without padding. */
const MYSQL_REPRODUCIBLE =
  /^(?:utf8|utf8mb3|utf8mb4|ascii|latin1)_(?:(?:nopad_)?bin|(?:general|unicode|unicode_520|swedish|uca1400_ai)(?:_nopad)?_ci|0900_\w+)$/
/** An integer of up to this many characters is exact as a `number`. */
const SAFE_INTEGER_LENGTH = 15

/**
 * Makes the function that turns the values of an operand into keys. It, or that function, fails if the comparison cannot be
 * reproduced. `ranks` are needed if `sourceOrderOf` gives an order for the values.
 */
export function sortKeyOf(
  type: ValueType,
  { enumType, label }: Operand,
  purpose: Purpose,
  context: MergeContext,
  ranks?: Ranks,
): KeyOf {
  const { textOrder } = rulesOf(context.flavor)

  if (enumType !== undefined || type === 'enum') {
    if (purpose === 'equality') return (raw) => raw
    // PostgreSQL returns an enum with a type of the application, which is `other`.
    if (textOrder === 'ranks' && type === 'other') return (raw) => rankOf(raw as string, ranks)
    throw incomparable(label, 'is an enum whose order is not known across shards')
  }

  switch (type) {
    case 'integer':
      return (raw) => ((raw as string).length <= SAFE_INTEGER_LENGTH ? Number(raw) : BigInt(raw as string))
    case 'decimal':
      // NaN and the infinities are no decimals.
      return (raw) => parseDecimal(raw as string) ?? Number(raw)
    case 'double':
    case 'float':
      return Number
    case 'ordered':
      return (raw) => raw
    case 'bits':
      // With the length in front, decimal digits also sort as their number does.
      return (raw) => Uint8Array.of((raw as Uint8Array).length, ...(raw as Uint8Array))
    case 'timestamp':
      return (raw) => parseMicros(raw as string) ?? infiniteTime(raw as string, label)
    case 'dynamic':
      // The helper is the text as its collation sees it.
      return (raw, helper) => (typeof raw === 'string' ? (helper ?? raw) : raw)
    case 'text':
    case 'padded-text':
      if (textOrder === 'weights') return (_, helper) => weightsOf(helper, label)
      return rankedTextKey(type, label, purpose, context, ranks)
    case 'other':
      throw incomparable(label, 'has a type that cannot be compared across shards')
  }
}

/**
 * The order in which a source must rank the values of an operand. Undefined if they need no ranks, and if ranks would not make
 * them comparable; `sortKeyOf` refuses those.
 */
export function sourceOrderOf(
  type: ValueType,
  { enumType }: Operand,
  helper: RawValue | undefined,
  purpose: Purpose,
  context: MergeContext,
): SourceOrder | undefined {
  if (enumType !== undefined) return type === 'other' && purpose === 'order' ? { enumType } : undefined
  if (!isText(type) || typeof helper !== 'string' || isBytewise(helper, purpose, context)) return undefined

  // If the sources have different default collations, no one of them knows the order.
  if (helper === DEFAULT_COLLATION && context.defaultCollation === 'mixed') return undefined
  return { collation: helper }
}

/** The text by which a value is ranked. */
export function rankedText(raw: string, type: ValueType): string {
  return type === 'padded-text' ? withoutTrailingSpaces(raw) : raw
}

export function isText(type: ValueType): boolean {
  return type === 'text' || type === 'padded-text'
}

export function isDefaultCollation(helper: RawValue | undefined): boolean {
  return helper === DEFAULT_COLLATION
}

/** PostgreSQL: the key of a text is its rank, or the text itself under a collation that compares bytes. */
function rankedTextKey(
  type: ValueType,
  label: string,
  purpose: Purpose,
  context: MergeContext,
  ranks: Ranks | undefined,
): KeyOf {
  const rankedCollation = ranks && 'collation' in ranks.order ? ranks.order.collation : undefined

  return (raw, helper) => {
    // The first row has decided whether there are ranks. A row of another shard may have another collation.
    const isComparable =
      rankedCollation === undefined ? isBytewise(helper, purpose, context) : helper === rankedCollation
    if (!isComparable) {
      const collation = helper
        ? `${helper} in only some shards, or with another locale in each source`
        : 'unknown'
      throw irreproducible(label, collation, 'collate "C"')
    }

    const text = rankedText(raw as string, type)
    return ranks ? rankOf(text, ranks) : text
  }
}

function rankOf(text: string, ranks: Ranks | undefined): number {
  const rank = ranks?.byValue.get(text)
  assert(rank !== undefined, 'a value is ranked before it is compared')
  return rank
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

/** MySQL: the key of a text, from a helper of the form `collation:pad:weights`. */
function weightsOf(helper: RawValue | undefined, label: string): Weights {
  const [collation = 'unknown', pad = '', weights] = String(helper ?? 'unknown').split(':')
  if (weights === undefined || !MYSQL_REPRODUCIBLE.test(collation))
    throw irreproducible(label, collation, 'collate utf8mb4_bin')

  // Under a collation that pads, 'a ' equals 'a', so both must get the same key.
  let end = weights.length
  while (pad !== '' && weights.endsWith(pad, end)) end -= pad.length
  return { weights: weights.slice(0, end), pad }
}

/** PostgreSQL's `infinity` and `-infinity`. */
function infiniteTime(text: string, label: string): number {
  if (text.endsWith('infinity')) return text.startsWith('-') ? -Infinity : Infinity
  throw incomparable(label, 'is a time that the server does not print in ISO style')
}

function incomparable(label: string, problem: string): Error {
  const message = `${label} ${problem}; cast it to a number, a time or text, or filter by one shard key`
  return dalError('DAL_MERGE_UNSUPPORTED', message)
}

function irreproducible(label: string, collation: string, advice: string): Error {
  const message = `${label} uses the collation ${collation}, which cannot be reproduced across shards; use ${advice} in the column or in the statement`
  return dalError('DAL_COLLATION', message)
}
