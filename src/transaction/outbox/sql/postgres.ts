import type { Session } from '../../../platform/sql/internal.ts'
import { KEYED_EVENT_COLUMNS, postgresTables, queryByIndex as query } from '../../../platform/sql/internal.ts'
import { dueSql } from '../../log/work-lease.ts'
import {
  EVENT_COLUMNS,
  type EventSql,
  type IdRow,
  type IndexedTable,
  LEASED_PREFIX,
  type LeaseLimits,
  leasedEventsOf,
  looseKeyScanSql,
  oldestDueSql,
  type QueryFragments,
  selectionValues,
  UNMARKED_SQL,
  withinBytesSql,
} from './event-sql.ts'

/** As a subquery, the time is computed once for a statement instead of once for each row. */
const nowMs = `(select ${postgresTables.nowMs})`
const UNLOCKED = 'for update skip locked'
/** Number of batches that a search without locks reads, because other relays may lease the first ones meanwhile. */
const CANDIDATE_BATCHES = 4

/**
 * Condition for the rows of the common table expression `target`. A `ctid` is unique only within a partition, so the id must
 * match too. `is true` keeps the planner from using an index or a join for that.
 */
const IS_TARGET = `ctid = any (array(select ctid from target)) and (message_id in (select message_id from target)) is true`

const fragments: QueryFragments = {
  nowMs: postgresTables.nowMs,
  // This does not read a value that is stored out of line.
  eventBytes: 'octet_length(event)',
  list: (values) => JSON.stringify(values),
  isIn: (column, parameter) =>
    `${column} = any (array(select jsonb_array_elements_text(${parameter}::jsonb)))`,
  operand: (query) => `select * from (${query}) as operand`,
}

const SIZED_COLUMNS = `ctid, message_id, due_ms, ${fragments.eventBytes} as bytes`
const MARKED_OPTIONS = `${LEASED_PREFIX} || substr(options, 2)`

export const postgresEventSql: EventSql = {
  ...fragments,
  orderWithoutKey: 'key_hash',
  query,
  indexHints: async () => [],
  asText: (expression) => `${expression}::text`,
  keysAfter: (table, limit) => looseKeyScanSql(fragments, table, limit),

  oldestOfKeys(table, columns, limits) {
    const keys = limits.map((limit, at) => `($${at + 1}::text, ${limit})`)
    return `select found.* from (values ${keys}) as wanted (hash, most),
  lateral (select ${columns} from ${table.name} where key_hash = hash order by seq limit most) as found`
  },

  async leaseDue(session, table, selection, limits, workLeaseMs) {
    const lease = { ...limits, columns: SIZED_COLUMNS }
    const search = (locking: string): string => {
      const limit = locking ? limits.events : CANDIDATE_BATCHES * limits.events
      return oldestDueSql(fragments, table, selection, lease.columns, limit, locking)
    }
    const text = `update ${table.name} set due_ms = ${nowMs} + ${workLeaseMs} where ${IS_TARGET} returning ${EVENT_COLUMNS}`
    const values = selectionValues(fragments, selection)
    return leasedEventsOf(await write(session, table, { search, values, lease }, text), limits)
  },

  leaseByIds(session, table, ids, bytes, workLeaseMs) {
    const lease = { events: ids.length, bytes, columns: `${SIZED_COLUMNS}, ${UNMARKED_SQL} as is_unmarked` }
    const search = (locking: string): string =>
      `select ${lease.columns} from ${lookup(table, locking)} where ${dueSql(nowMs)}`
    const text = `update ${table.name} set due_ms = ${nowMs} + ${workLeaseMs},
  options = case when ${UNMARKED_SQL} then ${MARKED_OPTIONS} else options end
where ${IS_TARGET} returning ${KEYED_EVENT_COLUMNS},
  case when message_id not in (select message_id from target where not is_unmarked) then 'yes' end as original`
    return write(session, table, { search, values: [fragments.list(ids)], lease }, text)
  },

  markLeased(session, table, ids) {
    const text = `update ${table.name} set options = ${MARKED_OPTIONS} where ${IS_TARGET} and ${UNMARKED_SQL} returning message_id`
    return write(session, table, withIds(table, ids), text)
  },

  find: (session, table, columns, ids) =>
    query(session, `select ${columns} from ${lookup(table)}`, [fragments.list(ids)]),
  postpone: (session, table, ids, delayMs) =>
    changeAll(session, table, `update ${table.name} set due_ms = ${nowMs} + ${delayMs}`, ids),
  remove: (session, table, ids) => changeAll(session, table, `delete from ${table.name}`, ids),
}

/** The rows that a statement changes. */
interface Target {
  /** The query for their `ctid` and `message_id`, with this locking clause. */
  search(locking: string): string
  readonly values: readonly unknown[]
  /** For a lease: its limits, and the columns of `search`. The rows must be due, and locked ones are skipped. */
  readonly lease?: LeaseLimits & { readonly columns: string }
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
  { search, values, lease }: Target,
  rest: string,
): Promise<readonly Row[]> {
  const statementOn = (rows: string): string =>
    `with target as (${lease ? withinBytesSql('*', rows, lease.bytes) : rows})\n${rest}`
  const whole = statementOn(search(UNLOCKED))
  if (!session.crashesOnDisconnect) return query(session, whole, values)

  const found = await query(
    session,
    `select ctid::text as address, message_id as id from (${search('')}) as searched`,
    values,
  )
  if (found.length === 0) return []

  const given = 'json_to_recordset($1::text::json) as given (address tid, id text)'
  const target =
    lease === undefined
      ? `select address as ctid, id as message_id from ${given}`
      : `select locked.* from ${given}, lateral (
  select ${lease.columns} from ${table.name} where ctid = address and (message_id = id and ${dueSql(nowMs)}) is true ${UNLOCKED}
) as locked limit ${lease.events}`
  const rows = await postgresTables.queryAlone<Row>(session, statementOn(target), [JSON.stringify(found)])

  // If all candidates stay locked, each search would find the same ones, and never the events behind them.
  const mayHaveMore = lease !== undefined && found.length === CANDIDATE_BATCHES * lease.events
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
