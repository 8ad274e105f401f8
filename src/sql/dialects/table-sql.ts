import type { SqlDialect } from '../../platform/engines/index.ts'
import type { LocalSession, Session } from '../session.ts'

/** Longest value of a `key` column, in bytes. Three of them fit into an index in every dialect. */
export const KEY_BYTES_MAX = 800

/**
 * The dialect's SQL for fenbu's own tables. All dialects accept `$1`, `bigint` and one statement at a time. Methods
 * that take a whole `Session` run outside of any transaction, and never wait for a branch that has inserted rows, since
 * that may stay in doubt for a long time.
 */
export interface TableSql {
  readonly dialect: SqlDialect
  /** Expression for the current time, in ms since 1970. */
  readonly nowMs: string
  /** True if `insertIfAbsent` takes one statement for all rows, and does not lock those that exist. */
  readonly insertsAtOnce?: boolean
  /** Suffix of a query for a row that `insertIfAbsent` has found, which may be newer than the transaction's snapshot. */
  readonly readsLatest: string
  /** True if a string cannot contain a NUL. */
  readonly refusesNul?: boolean
  /** Column types for strings that are compared bytewise. Only a `key` can be indexed. */
  readonly types: { readonly key: string; readonly text: string }
  /** The quoted schema in which this connection finds or would create each of fenbu's tables; absent where there are no schemas. */
  schemasOf?(session: Session, names: readonly string[]): Promise<readonly (string | undefined)[]>
  /** Most bytes that the values of one insert may have together; absent where the server has no such setting. */
  valueBytesMax?(session: Session): Promise<number>
  exists(session: Session, name: string): Promise<boolean>
  /**
   * Inserts the rows whose keys are new, within a transaction, and returns them, with at least their last column.
   * Waits for concurrent inserts of a key.
   */
  insertIfAbsent<Row extends object>(
    session: Pick<Session, 'query'> & Partial<Pick<LocalSession, 'isOwn'>>,
    table: string,
    rows: readonly Row[],
  ): Promise<readonly Row[]>
  /** Deletes a bounded number of expired rows, and skips those that a transaction uses. True if more may be left. */
  removeExpired(session: Session, table: string, expiry: Expiry): Promise<boolean>
  /** Runs one statement in a transaction of its own, which reads only committed rows. */
  queryAlone<Row>(session: Session, text: string, values: readonly string[]): Promise<readonly Row[]>
  /** Rewrites a query, whose columns all have names, so that a proxy sends it to the primary. Absent where proxies do not split reads. */
  onPrimary?(text: string): string
  /** Fails with a `read-only` error on such a server. It locks no row. Absent where a demoted primary closes its connections. */
  checkWritable?(session: Session, table: string): Promise<void>
  /** The part after `from` of a query for these rows if the condition holds. Their columns are `given.column1` and so on. */
  givenRows(rows: readonly (readonly string[])[], condition: string): string
}

/** Selects the expired rows of a table. */
export interface Expiry {
  /** The columns of the primary key. */
  readonly key: readonly string[]
  /** An indexed column. A row has expired if its value is less than the expression `before`. */
  readonly column: string
  readonly before: string
  /** A further condition that an expired row meets. */
  readonly condition?: string
  /** True if transactions update the rows. Only then may a sweep lock them first: on PostgreSQL that needs UPDATE. */
  readonly isUpdated?: boolean
}

export function isExpiredSql({ column, before, condition }: Expiry): string {
  return condition === undefined ? `${column} < ${before}` : `${condition} and ${column} < ${before}`
}

export type Statement = readonly [text: string, values: readonly string[]]
