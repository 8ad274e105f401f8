import type { SqlDialect } from '../../engines/index.ts'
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
  /** True if a string cannot contain a NUL. */
  readonly refusesNul?: boolean
  /** Column types for strings that are compared bytewise. Only a `key` can be indexed. */
  readonly types: { readonly key: string; readonly text: string }
  /** The quoted schema in which this connection finds or would create the table; absent where there are no schemas. */
  schemaOf?(session: Session, name: string): Promise<string | undefined>
  /** Most bytes that the values of one insert may have together; absent where the server has no such setting. */
  valueBytesMax?(session: Session): Promise<number>
  exists(session: Session, name: string): Promise<boolean>
  /** Creates a table and its index if absent. A role without the right to create tables can use an existing one. */
  createTable(session: Session, name: string, columns: string, index: string): Promise<void>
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
  /** Suffix of an `insert` that updates these columns of a row whose primary key `key` exists. */
  orUpdate(key: string, columns: readonly string[]): string
  readonly events: EventTable
  readonly keyedEvents: KeyedEventTable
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

export interface EventRow {
  readonly message_id: string
  readonly topic: string
  /** As JSON. */
  readonly event: string
}

/** The table `fenbu_outbox`. An event may be published from its `due_ms` on. The relay's statements are in `EventSql`. */
export interface EventTable {
  readonly columns: string
}

export type Statement = readonly [text: string, values: readonly string[]]

export interface KeyedEventRow extends EventRow {
  /** As JSON. */
  readonly options: string
  /** SHA-256 of the topic and the key; null for an event without a key. */
  readonly key_hash: string | null
}

/** The qualified names of `fenbu_event` and `fenbu_event_key`. */
export interface KeyedTableNames {
  readonly events: string
  readonly keys: string
}

/** The table `fenbu_event`, for events with options. */
export interface KeyedEventTable {
  readonly columns: string
  /**
   * The columns of `fenbu_event_key`, with one counter per key. A transaction holds the counter's row lock until it ends, so
   * the events of a key are numbered in commit order. A counter is at least the time in µs, so an idle one can be deleted.
   * Absent in a database with a single writer.
   */
  readonly counterColumns?: string
  /** The statements that insert the next event of a key. Values: message id, topic, event, options. MySQL takes no `condition`. */
  append(
    tables: KeyedTableNames,
    values: readonly string[],
    keyHash: string,
    condition?: string,
  ): readonly Statement[]
  /**
   * The insert that locks the counters of keys in the given order, and advances each by at least `count`. `keyHashes` are
   * expressions. MySQL ignores `condition`. Absent with `counterColumns`.
   */
  reserve?(tables: KeyedTableNames, keyHashes: readonly string[], count: number, condition?: string): string
  /** The expression for the number before those that `reserve` has taken with `count`, for the key with this hash. */
  reservedAfter(tables: KeyedTableNames, keyHash: string, count: number): string
}

/** The row of an insert, which is inserted only if the condition holds. */
export function rowSql(values: string, condition: string | undefined): string {
  return condition === undefined ? `values (${values})` : `select ${values} where ${condition}`
}

/** The rows of an insert. */
export function valuesSql(rows: readonly (readonly string[])[]): string {
  return `values ${rows.map((row) => `(${row})`)}`
}

/** The columns of a `KeyedEventRow`. */
export const KEYED_EVENT_COLUMNS = 'message_id, topic, event, options, key_hash'

/** The columns of `fenbu_outbox_failure`. */
export function failureColumns({ types }: TableSql): string {
  return `message_id ${types.key} primary key, attempts bigint not null, error ${types.text} not null, since_ms bigint not null`
}
