import type { Shard } from './algorithms.ts'
import type { Catalog, ColumnInfo } from './catalog.ts'
import type { EngineRules } from './engine-rules.ts'
import { dalError } from './errors.ts'
import { integerRangeOf } from './integer-types.ts'
import { integerText, UUID } from './key-text.ts'
import type { ShardedTable } from './layout.ts'
import { parseMs } from './time.ts'

/** Printable ASCII without capitals. Collations that ignore case and accents still tell such texts apart. */
const UNFOLDED = /^[ -@[-~]*$/
const ISO_TIME = /^\d{4}-\d\d-\d\d(?:[T ]\d\d:\d\d:\d\d(?:\.\d{1,3})?Z?)?$/
const INT64_DIGITS = 19
const INT64 = { min: -(2n ** 63n), max: 2n ** 63n - 1n }

/** The key column of a table. Fails if values that the database treats as equal could belong to different shards. */
export function keyColumnOf(table: ShardedTable, catalog: Catalog): ColumnInfo {
  const columns = catalog.get(table.name)
  const column = columns?.get(table.key)
  if (!column) {
    const what = columns ? `has no column ${table.key}, its shard key` : 'does not exist'
    const where = table.algorithm.spec.type === 'source' ? 'in every source' : 'through the sharded dialect'
    const correction = columns ? ', or correct the key; fenbu dal rebalance changes a recorded one' : ''
    throw dalError('DAL_TABLE_MISSING', `${table.name} ${what}; run the migrations ${where}${correction}`)
  }
  checkKeyKind(table, column)
  return column
}

/** Like `keyColumnOf`, given the columns of the table. */
export function keyColumnIn(table: ShardedTable, columns: readonly ColumnInfo[]): ColumnInfo {
  return keyColumnOf(table, new Map([[table.name, new Map(columns.map((column) => [column.name, column]))]]))
}

export function checkKeyKind(table: ShardedTable, column: Pick<ColumnInfo, 'kind' | 'type'>): void {
  if (table.algorithm.keyKinds.includes(column.kind)) return
  const advice =
    column.kind === 'folded-text'
      ? 'its collation treats different texts as equal; declare it with a binary collation, such as utf8mb4_bin'
      : `its algorithm needs a column of the kind ${table.algorithm.keyKinds.join(' or ')}`
  throw dalError(
    'DAL_KEY_INVALID',
    `${table.name}.${table.key} (${column.type}) cannot be the shard key: ${advice}`,
  )
}

/**
 * The one text that stands for all values which the column treats as equal: `4`, `4n`, `'4'` and, in an integer column,
 * `'04'`. A time becomes its milliseconds since 1970. Undefined if engines could read the value in different ways.
 */
export function canonicalKey(value: unknown, column: ColumnInfo): string | undefined {
  const { kind, utcOffsetMs = 0 } = column
  const isInteger = typeof value === 'bigint' || Number.isSafeInteger(value)
  if (kind === 'integer') {
    if (isInteger) return String(value)
    return typeof value === 'string' ? integerText(value) : undefined
  }

  if (kind === 'text' || kind === 'folded-text') {
    if (isInteger) return String(value)
    if (typeof value !== 'string') return undefined
    if (kind === 'text' || UNFOLDED.test(value)) return withoutTrailingSpaces(value)
    return UUID.test(value) ? value.toLowerCase() : undefined
  }

  if (kind === 'uuid') return typeof value === 'string' && UUID.test(value) ? value.toLowerCase() : undefined

  if (typeof value !== 'string') return timeKey((value as { getTime?(): number } | null)?.getTime?.(), column)

  // PostgreSQL would read an instant without Z in the time zone of the session, and MySQL may ignore a Z.
  const isCertain = value.endsWith('Z') ? utcOffsetMs === 0 : kind === 'time'
  return isCertain && ISO_TIME.test(value) ? timeKey(parseMs(value, utcOffsetMs), column) : undefined
}

/** The key of an instant is the time that the column stores, so the shard of a row never depends on `utcOffset`. */
function timeKey(ms: number | undefined, { utcOffsetMs = 0, isStoredInUtc }: ColumnInfo): string | undefined {
  if (ms === undefined || !Number.isFinite(ms)) return undefined
  return String(isStoredInUtc ? ms : ms + utcOffsetMs)
}

/** The canonical key of a value in a condition. Undefined if the condition may also find other keys, as 4 finds '04' on MySQL. */
export function comparedKey(value: unknown, column: ColumnInfo, rules: EngineRules): string | undefined {
  const isNumeric = rules.comparesTextAsNumber && column.kind === 'text' && typeof value !== 'string'
  return isNumeric ? undefined : canonicalKey(value, column)
}

/** The canonical key of a value as a session returns it. */
export function storedKey(raw: unknown, column: ColumnInfo): string | undefined {
  if (column.kind !== 'time' && column.kind !== 'instant') return canonicalKey(raw, column)
  return timeKey(parseMs(String(raw), column.utcOffsetMs), column)
}

/** The shard in which a row with that stored key belongs. Undefined if there is none. */
export function shardOfStored(
  { algorithm }: ShardedTable,
  raw: unknown,
  column: ColumnInfo,
): Shard | undefined {
  const key = raw === null ? undefined : storedKey(raw, column)
  return key === undefined ? undefined : algorithm.shardOf(key)
}

/**
 * The canonical key that the engine stores when it is given this one. Outside strict mode, MySQL cuts a text that does not
 * fit. Undefined for an integer beyond 64 bits, and for one that MySQL could clamp: to what depends on a type that may be changing.
 */
export function fittedKey(key: string, { kind, type, cutsToFit }: ColumnInfo): string | undefined {
  if (kind === 'text' && cutsToFit) {
    const length = Number(/char\((\d+)\)/.exec(type)?.[1] ?? Infinity)
    return key.length <= length ? key : withoutTrailingSpaces([...key].slice(0, length).join(''))
  }

  if (kind !== 'integer' || (!cutsToFit && key.length < INT64_DIGITS)) return key
  const value = BigInt(key)
  if (!cutsToFit) return BigInt.asIntN(64, value) === value ? key : undefined

  const { min, max } = integerRangeOf(type.replace(' zerofill', '')) ?? INT64
  return min <= value && value <= max ? key : undefined
}

export function isCapitalUuid(value: unknown): value is string {
  return typeof value === 'string' && value.length === 36 && /[A-F]/.test(value) && UUID.test(value)
}

/** A value as a column stores it, as far as the spelling of a UUID goes. */
export function storedUuid(value: unknown, { uuid }: ColumnInfo): unknown {
  return uuid === 'lower-case' && isCapitalUuid(value) ? value.toLowerCase() : value
}

export function withoutTrailingSpaces(text: string): string {
  let end = text.length
  while (text[end - 1] === ' ') end--
  return text.slice(0, end)
}
