import { POSTGRES_BY_INDEX } from '../../../platform/engines/index.ts'
import type { Session } from '../../../platform/sql/internal.ts'
import { KEYED_EVENT_COLUMNS, postgresTables, queryWithSettings } from '../../../platform/sql/internal.ts'
import { dueSql } from '../../log/work-lease.ts'
import {
  EVENT_COLUMNS,
  type EventSql,
  type IdRow,
  type IndexedTable,
  LEASED_PREFIX,
  looseKeyScanSql,
  oldestDueSql,
  type QueryFragments,
  selectionValues,
  UNMARKED_SQL,
} from './event-sql.ts'

const { nowMs } = postgresTables
const UNLOCKED = 'for update skip locked'
/** Number of batches that a search without locks reads, because other relays may lease the first ones meanwhile. */
const CANDIDATE_BATCHES = 4

/**
 * Condition for the rows of the common table expression `target`. A `ctid` is unique only within a partition, so the id must
 * match too. `is true` keeps the planner from using an index or a join for that.
 */
const IS_TARGET = `ctid = any (array(select ctid from target)) and (message_id in (select message_id from target)) is true`

const fragments: QueryFragments = {
  nowMs,
  list: (values) => JSON.stringify(values),
  isIn: (column, parameter) =>
    `${column} = any (array(select jsonb_array_elements_text(${parameter}::jsonb)))`,
  operand: (query) => `select * from (${query}) as operand`,
}

export const postgresEventSql: EventSql = {
  ...fragments,
  orderWithoutKey: 'key_hash',
  query,
  indexHints: async () => [],
  asText: (expression) => `${expression}::text`,
  keysAfter: (table, limit) => looseKeyScanSql(fragments, table, limit),

  oldestOfKeys(table, limits) {
    const keys = limits.map((limit, at) => `($${at + 1}::text, ${limit})`)
    return `select found.* from (values ${keys}) as wanted (hash, most),
  lateral (select * from ${table.name} where key_hash = hash order by seq limit most) as found`
  },

  leaseDue(session, table, selection, limit, workLeaseMs) {
    const search = (locking: string): string =>
      oldestDueSql(fragments, table, 'ctid, message_id', locking ? limit : CANDIDATE_BATCHES * limit, locking)
    const text = `update ${table.name} set due_ms = ${nowMs} + ${workLeaseMs} where ${IS_TARGET} returning ${EVENT_COLUMNS}`
    return write(
      session,
      table,
      { search, values: selectionValues(fragments, selection), leases: limit },
      text,
    )
  },

  leaseByIds(session, table, ids, workLeaseMs) {
    const search = (locking: string): string =>
      `select ctid, message_id from ${lookup(table, locking)} where ${dueSql(nowMs)}`
    const text = `update ${table.name} set due_ms = ${nowMs} + ${workLeaseMs} where ${IS_TARGET} returning ${KEYED_EVENT_COLUMNS}`
    return write(session, table, { search, values: [fragments.list(ids)], leases: ids.length }, text)
  },

  markLeased(session, table, ids) {
    const text = `update ${table.name} set options = ${LEASED_PREFIX} || substr(options, 2) where ${IS_TARGET} and ${UNMARKED_SQL} returning message_id`
    return write(session, table, withIds(table, ids), text)
  },

  find: (session, table, columns, ids) =>
    query(session, `select ${columns} from ${lookup(table)}`, [fragments.list(ids)]),
  postpone: (session, table, ids, delayMs) =>
    changeAll(session, table, `update ${table.name} set due_ms = ${nowMs} + ${delayMs}`, ids),
  remove: (session, table, ids) => changeAll(session, table, `delete from ${table.name}`, ids),
}

function query<Row>(session: Session, text: string, values: readonly unknown[]): Promise<readonly Row[]> {
  return queryWithSettings(session, POSTGRES_BY_INDEX, text, values)
}

/** The rows that a statement changes. */
interface Target {
  /** The query for their `ctid` and `message_id`, with this locking clause. */
  search(locking: string): string
  readonly values: readonly unknown[]
  /** For a lease: the most rows to take. They must be due, and locked ones are skipped. */
  readonly leases?: number
}

function withIds(table: IndexedTable, ids: readonly string[]): Target {
  return { search: () => `select ctid, message_id from ${lookup(table)}`, values: [fragments.list(ids)] }
}

/**
 * Runs `with target as (…)` and the `rest` of the statement.
 *
 * Without an idle limit, the write must commit by itself. It cannot have the planner settings then, because
 * Kysely drops the rows of a message with several statements. So a search with the settings and without
 * locks comes first, and the write goes by `ctid`.
 */
async function write<Row>(
  session: Session,
  table: IndexedTable,
  { search, values, leases }: Target,
  rest: string,
): Promise<readonly Row[]> {
  const whole = `with target as (${search(UNLOCKED)})\n${rest}`
  if (!session.crashesOnDisconnect) return query(session, whole, values)

  const found = await query(
    session,
    `select ctid::text as address, message_id as id from (${search('')}) as searched`,
    values,
  )
  if (found.length === 0) return []

  const given = 'json_to_recordset($1::text::json) as given (address tid, id text)'
  const target =
    leases === undefined
      ? `select address as ctid, id as message_id from ${given}`
      : `select locked.* from ${given}, lateral (
  select ctid, message_id from ${table.name} where ctid = address and (message_id = id and ${dueSql(nowMs)}) is true ${UNLOCKED}
) as locked limit ${leases}`
  const rows = await postgresTables.queryAlone<Row>(session, `with target as (${target})\n${rest}`, [
    JSON.stringify(found),
  ])

  // If all candidates stay locked, each search would find the same ones, and never the events behind them.
  const mayHaveMore = leases !== undefined && found.length === CANDIDATE_BATCHES * leases
  return rows.length === 0 && mayHaveMore
    ? postgresTables.queryAlone(session, whole, values.map(String))
    : rows
}

/**
 * The rows with the ids in `$1`. For `message_id = id` in a table that it takes for empty, the planner may scan the whole index
 * on `(key_hash, seq, message_id)`. Only the primary key serves a range in this order.
 */
function lookup(table: IndexedTable, locking = ''): string {
  return `jsonb_array_elements_text($1::jsonb) as wanted (id), lateral (
  select ctid, * from ${table.name} where message_id between id and id order by message_id limit 1 ${locking}
) as found`
}

/** Runs an update or a delete on the rows with these ids. */
async function changeAll(
  session: Session,
  table: IndexedTable,
  change: string,
  ids: readonly string[],
): Promise<void> {
  const text = `, changed as (${change} where ${IS_TARGET} returning message_id)
select message_id from target except select message_id from changed`
  const missed = await write<IdRow>(session, table, withIds(table, ids), text)
  if (missed.length === 0) return

  // A concurrent update has given these rows another `ctid`.
  const missedIds = JSON.stringify(missed.map((row) => row.message_id))
  const send = session.crashesOnDisconnect ? postgresTables.queryAlone : query
  await send(session, `${change} where ${fragments.isIn('message_id', '$1')}`, [missedIds])
}
