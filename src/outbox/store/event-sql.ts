import { dueRangesSql, type Session } from '../../sql/internal.ts'

/** Most ids in one statement. */
export const IDS_MAX = 500

/** A table with the hints that make a statement use its indexes. */
export interface IndexedTable {
  /** The qualified name. */
  readonly name: string
  /** The table for a `from` or an `update`, with the hint for the index that begins with this column, if there is one. */
  by(column: 'message_id' | 'due_ms' | 'key_hash', alias?: string): string
}

/** An index, by its first column. */
export interface IndexHint {
  readonly first_column: string
  readonly hint: string
}

export interface IdRow {
  readonly message_id: string
}

/** A row that a search has found, and that `take` may change. */
export interface Candidate extends IdRow {
  /** The size of its event. */
  readonly bytes: number
  /** The `ctid` on PostgreSQL, and empty elsewhere. */
  readonly address: string
}

/** An update of the rows that still meet a condition. */
export interface Change {
  readonly assignments: string
  readonly condition: string
  /** Each is a column, or an expression with `as`. */
  readonly returning: readonly string[]
}

/** A lease ends with the event that reaches one of these limits. */
export interface LeaseLimits {
  readonly events: number
  readonly bytes: number
}

/** The result of a lease of the oldest due events. */
export interface OldestLeased<Row> {
  /** The events without a key among them, and the first event of each of their keys, as far as those could be leased. */
  readonly rows: readonly Row[]
  /** The number of the oldest due events, by key hash. */
  readonly counts: ReadonlyMap<string | null, number>
}

/** The parts of a query that differ between the databases. */
export interface QueryFragments {
  readonly nowMs: string
  /** The size of the column `event`, in bytes. */
  readonly eventBytes: string
  /** A row as one text, so that a scalar subquery can return it: its size, its address and its id, with spaces between them. */
  readonly candidate: string
  /** A list of strings as the value of one parameter. */
  list(values: readonly string[]): unknown
  /** Condition for a column whose value is in such a parameter. */
  isIn(column: string, parameter: string): string
  /** Wraps a query with `order by` and `limit`, so that it can be an operand of `union all`. */
  operand(query: string): string
}

/**
 * A dialect's statements for the relay. Each runs in a transaction of its own, and reads through an index whatever the table's
 * statistics are: an outbox is nearly empty when they are collected, and large after an outage. Lists of ids are never empty.
 */
export interface EventSql extends QueryFragments {
  /** The `order by` with which the events without a key are read through the index on `key_hash`. */
  readonly orderWithoutKey: string
  /** The expression for a row's address, where that is a cheaper way to the row than its id. */
  readonly address?: string
  /** Suffix of an insert into `fenbu_event` that skips the ids that exist. */
  readonly orSkip: string
  query<Row>(session: Session, text: string, values: readonly unknown[]): Promise<readonly Row[]>
  /** Reads the catalog, because an ORM's migration may have given the indexes other names. */
  indexHints(session: Session, name: string): Promise<readonly IndexHint[]>
  /** An integer as text, which passes no type parser of the application. */
  asText(expression: string): string
  /** The part after `from` of a query for the rows whose ids are in the list `$1`. */
  withIds(table: IndexedTable): string
  /**
   * A query for the keys after `$3`, without gaps except for those in the list `$4`. It returns `key_hash` and `events`, the
   * number of index entries that it has read for the key. If their sum is below `limit`, no key follows.
   */
  keysAfter(table: IndexedTable, limit: number): string
  /** A query for the oldest rows of the keys `$1`, `$2` and so on, each with its limit. */
  oldestOfKeys(table: IndexedTable, columns: string, limits: readonly number[]): string
  /** Changes rows that a search has just found, of which there may be none. It may skip those that others have changed or locked. */
  take<Row>(
    session: Session,
    table: IndexedTable,
    candidates: readonly Candidate[],
    change: Change,
  ): Promise<readonly Row[]>
  /** Searches the oldest due events that meet `isSelected`, and leases them with the same statement. It passes locked rows. */
  leaseOldest?<Row>(
    session: Session,
    table: IndexedTable,
    search: { readonly isSelected: string; readonly values: readonly unknown[] },
    limits: LeaseLimits,
    lease: Change,
  ): Promise<OldestLeased<Row>>
  /** The `assignments` have the `values` as `$2` and so on. */
  update(
    session: Session,
    table: IndexedTable,
    ids: readonly string[],
    assignments: string,
    values: readonly string[],
  ): Promise<unknown>
  /** `addresses` are those at which the rows were last seen. */
  remove(
    session: Session,
    table: IndexedTable,
    ids: readonly string[],
    addresses?: readonly string[],
  ): Promise<unknown>
}

/** Parses `QueryFragments.candidate`. */
export function candidateOf(text: string): Candidate {
  const [bytes, address = '', ...id] = text.split(' ')
  return { message_id: id.join(' '), bytes: Number(bytes), address }
}

interface OldestDue {
  /** Each is a column, or an expression with `as`. */
  readonly columns: readonly string[]
  readonly limit: number
  /** Least time for which the events have been due, in ms. Default 0. */
  readonly ageMs?: number | undefined
  readonly locking?: string
}

/** A query for the oldest due events that meet a condition. It reads no event that is not due. */
export function oldestDueSql(
  sql: QueryFragments,
  table: IndexedTable,
  isSelected: string,
  { columns, limit, ageMs, locking = '' }: OldestDue,
): string {
  const ranges = dueRangesSql(sql.nowMs, ageMs).map((isInRange) =>
    sql.operand(
      `select ${columns} from ${table.by('due_ms')} where ${isInRange} and ${isSelected} order by due_ms limit ${limit} ${locking}`,
    ),
  )
  return `select ${namesOf(columns)} from (${ranges.join(' union all ')}) as due limit ${limit}`
}

/** The names of columns and of expressions with `as`. */
export function namesOf(columns: readonly string[]): readonly string[] {
  return columns.map((column) => column.split(' as ').at(-1) ?? column)
}

/** An expression with a value for each message id, for `EventSql.update`. It appends its parameters to `parameters`. */
export function byIdSql(values: ReadonlyMap<string, string | number>, parameters: string[]): string {
  const sqlOf = (value: string | number): string =>
    typeof value === 'number' ? String(value) : `$${parameters.push(value) + 1}`
  const cases = [...values].map(([id, value]) => `when ${sqlOf(id)} then ${sqlOf(value)}`)
  return `case message_id ${cases.join(' ')} end`
}

export function idsOf(rows: readonly IdRow[]): readonly string[] {
  return rows.map((row) => row.message_id)
}

export function* chunksOf<Item>(items: readonly Item[], size: number = IDS_MAX): Generator<readonly Item[]> {
  for (let at = 0; at < items.length; at += size) yield items.slice(at, at + size)
}

/** `EventSql.keysAfter` as a loose index scan, which reads one entry for each key. */
export function looseKeyScanSql({ isIn }: QueryFragments, table: IndexedTable, limit: number): string {
  const next = (after: string): string =>
    `(select later.key_hash from ${table.by('key_hash', 'later')} where later.key_hash > ${after} order by later.key_hash limit 1)`
  return `with recursive scan (key_hash) as (
  select ${next('$3')} union all select ${next('scan.key_hash')} from scan where scan.key_hash is not null
)
select key_hash, 1 as events from scan where key_hash is not null and not (${isIn('key_hash', '$4')}) limit ${limit}`
}

/** `EventSql.oldestOfKeys` for a database without lateral joins. */
export function unionOfKeysSql(
  { operand }: QueryFragments,
  table: IndexedTable,
  columns: string,
  limits: readonly number[],
): string {
  const ofKey = (limit: number, at: number): string =>
    operand(
      `select ${columns} from ${table.by('key_hash')} where key_hash = $${at + 1} order by seq limit ${limit}`,
    )
  return limits.map(ofKey).join(' union all ')
}
