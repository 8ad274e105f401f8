import type { EventRow, KeyedEventRow, Session } from '../../../platform/sql/internal.ts'
import { dueRangesSql, dueSql } from '../../log/work-lease.ts'
import { bytesOf, type SizedRow, withinBytes } from '../batch-limit.ts'
import type { StoredOptions } from '../stored-event.ts'

/** The events that a relay may lease. */
export interface Selection {
  /** Values of the column `topic`. */
  readonly topics: readonly string[]
  /** The events that it leaves to other relays. */
  readonly skippedIds: readonly string[]
  /** Least time for which they have been due, in ms. Default 0. */
  readonly ageMs?: number
}

/** A lease ends with the event that reaches one of these limits. */
export interface LeaseLimits {
  readonly events: number
  readonly bytes: number
}

export interface LeasedEvents {
  readonly rows: readonly EventRow[]
  /** True if the search has stopped at a limit. */
  readonly hasMore: boolean
}

export interface LeasedRow extends KeyedEventRow {
  /** Null if an earlier lease has marked the event. */
  readonly original: string | null
}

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

/** The parts of a query that differ between the databases. */
export interface QueryFragments {
  readonly nowMs: string
  /** The size of the column `event`, in bytes. */
  readonly eventBytes: string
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
  query<Row>(session: Session, text: string, values: readonly unknown[]): Promise<readonly Row[]>
  /** Reads the catalog, because an ORM's migration may have given the indexes other names. */
  indexHints(session: Session, name: string): Promise<readonly IndexHint[]>
  /** An integer as text, which passes no type parser of the application. */
  asText(expression: string): string
  /**
   * A query for the keys after `$3` in `fenbu_event`, without gaps except for those in the list `$4`. It returns `key_hash` and
   * `events`, the number of index entries that it has read for the key. If their sum is below `limit`, no key follows.
   */
  keysAfter(table: IndexedTable, limit: number): string
  /** A query for the oldest rows of the keys `$1`, `$2` and so on, each with its limit. */
  oldestOfKeys(table: IndexedTable, columns: string, limits: readonly number[]): string
  /** Takes a work lease on the oldest due events of `fenbu_outbox`. No row lock is kept. */
  leaseDue(
    session: Session,
    table: IndexedTable,
    selection: Selection,
    limits: LeaseLimits,
    workLeaseMs: number,
  ): Promise<LeasedEvents>
  /**
   * Takes a work lease on those of these events of `fenbu_event` that are still due, and marks them like
   * `markLeased`. It takes the oldest first, and ends with the one that reaches `bytesMax`.
   */
  leaseByIds(
    session: Session,
    table: IndexedTable,
    ids: readonly string[],
    bytesMax: number,
    workLeaseMs: number,
  ): Promise<readonly LeasedRow[]>
  /** Adds `"leased":true` to the options of those events that lack it. No two calls return the same event. */
  markLeased(session: Session, table: IndexedTable, ids: readonly string[]): Promise<readonly IdRow[]>
  /** Reads rows by `message_id`. */
  find<Row>(
    session: Session,
    table: IndexedTable,
    columns: string,
    ids: readonly string[],
  ): Promise<readonly Row[]>
  postpone(session: Session, table: IndexedTable, ids: readonly string[], delayMs: number): Promise<unknown>
  remove(session: Session, table: IndexedTable, ids: readonly string[]): Promise<unknown>
}

export type IdRow = Pick<EventRow, 'message_id'>

/** The columns of an `EventRow`. */
export const EVENT_COLUMNS = 'message_id, topic, event'
/** Replaces the opening brace of the options of an event. */
const LEASED = '{"leased":true,'
export const LEASED_PREFIX: string = `'${LEASED}'`
/** Condition for an event whose options lack that prefix. */
export const UNMARKED_SQL = `options not like '{"leased"%'`

/** Parses the column `options` as it was inserted. With the prefix, empty options are not valid JSON. */
export function optionsOf(text: string): StoredOptions {
  return JSON.parse(text.startsWith(LEASED) ? `{${text.slice(LEASED.length)}` : text)
}

/** Condition for the events of a `Selection`. With `not in`, MySQL could choose to read the ranges between the ids. */
export function isSelectedSql({ isIn }: QueryFragments): string {
  return `${isIn('topic', '$1')} and (${isIn('message_id', '$2')}) is not true`
}

/** The parameters of `isSelectedSql`. */
export function selectionValues({ list }: QueryFragments, selection: Selection): readonly unknown[] {
  return [list(selection.topics), list(selection.skippedIds)]
}

/** A query for the oldest due events of a `Selection`. It reads no event that is not due. */
export function oldestDueSql(
  sql: QueryFragments,
  table: IndexedTable,
  { ageMs }: Selection,
  columns: string,
  limit: number,
  locking = '',
): string {
  const ranges = dueRangesSql(sql.nowMs, ageMs).map((isInRange) =>
    sql.operand(
      `select ${columns} from ${table.by('due_ms')} where ${isInRange} and ${isSelectedSql(sql)} order by due_ms limit ${limit} ${locking}`,
    ),
  )
  const names = columns.split(', ').map((column) => column.split(' as ').at(-1))
  return `select ${names} from (${ranges.join(' union all ')}) as due limit ${limit}`
}

/** Like `withinBytes`, for a query with the columns `bytes` and `due_ms`. */
export function withinBytesSql(columns: string, query: string, bytesMax: number): string {
  return `select ${columns} from (
  select *, sum(bytes) over (order by due_ms rows unbounded preceding) as total from (${query}) as sized
) as summed where total - bytes < ${bytesMax}`
}

/** The result of a statement that both searches and leases. */
export function leasedEventsOf(rows: readonly EventRow[], limits: LeaseLimits): LeasedEvents {
  return { rows, hasMore: rows.length === limits.events || bytesOf(rows) >= limits.bytes }
}

type Candidate = SizedRow & Pick<LeasedRow, 'original'>

/** Reads which events `leaseByIds` should take. */
export async function findCandidates(
  sql: EventSql,
  session: Session,
  table: IndexedTable,
  ids: readonly string[],
  bytesMax: number,
): Promise<readonly Candidate[]> {
  const columns = `message_id, ${sql.asText(sql.eventBytes)} as bytes, case when ${UNMARKED_SQL} then 'yes' end as original,
  case when ${dueSql(sql.nowMs)} then ${sql.asText('due_ms')} end as due`
  const rows = await sql.find<Candidate & { readonly due: string | null }>(session, table, columns, ids)

  const oldestFirst = rows.filter(({ due }) => due !== null).sort((a, b) => Number(a.due) - Number(b.due))
  return withinBytes(oldestFirst, bytesMax)
}

export function idsOf(rows: readonly IdRow[]): readonly string[] {
  return rows.map((row) => row.message_id)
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
