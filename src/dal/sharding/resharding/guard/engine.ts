import type { ColumnInfo, KeySet } from '../../../core/index.ts'

/** The insert guard of one actual table. */
export interface Guard {
  readonly table: string
  readonly key: ColumnInfo
  /** The keys that it accepts. */
  readonly keys: KeySet
  /**
   * Texts that `fenbu_layout` contains while those keys belong to the table. Otherwise the guard accepts every key, because a
   * database may hold guards of an earlier layout, also as copies on new tables.
   */
  readonly recorded: readonly string[]
}

/** The SQL of insert guards. Each is an AFTER trigger, which sees the key that defaults and other triggers have produced. */
export interface GuardEngine {
  /** A trigger runs with the rights of the account that has created it, and fails without that account. */
  readonly hasDefiners: boolean
  /** Selects the name of each object of a guard, its table or the empty text, the statement that drops it, and any definer, in that order. */
  readonly listSql: string
  createSql(name: string, guard: Guard): string[]
}

/** The pattern of `UUID` in core/key-text.ts, for both cases. */
export const UUID_PATTERN = '^[0-9a-fA-F]{8}(-[0-9a-fA-F]{4}){3}-[0-9a-fA-F]{12}$'

/** Keeps the low 32 bits of an integer. */
export const MASK = '& 4294967295'

/** A condition that is true for an integer outside a range. */
export function isOutsideSql(value: string, { from, below }: KeySet & { readonly type: 'range' }): string {
  const conditions = [from && `${value} < ${from}`, below && `${value} >= ${below}`]
  return conditions.filter(Boolean).join(' or ') || 'false'
}

/** A condition that is true if the bucket of a hash is not among `buckets`. */
export function isOtherBucketSql(hash: string, buckets: readonly boolean[]): string {
  return `ascii(substr('${buckets.map(Number).join('')}', ${hash} % ${buckets.length} + 1, 1)) = ascii('0')`
}
