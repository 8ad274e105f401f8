import { postgresTables, queryByIndex as query, type Session } from '../../sql/internal.ts'
import {
  type Change,
  type EventSql,
  type IdRow,
  type IndexedTable,
  idsOf,
  type LeaseLimits,
  looseKeyScanSql,
  namesOf,
  type OldestLeased,
  oldestDueSql,
  type QueryFragments,
} from './event-sql.ts'

const UNLOCKED = 'for update skip locked'
/** This does not read a value that is stored out of line. */
const EVENT_BYTES = 'octet_length(event)'

/**
 * Condition for the rows of the common table expression `target`. A `ctid` is unique only within a partition, so the id must
 * match too. `is true` keeps the planner from using an index or a join for that.
 */
const IS_TARGET = `ctid = any (array(select ctid from target)) and (message_id in (select message_id from target)) is true`
/** The rows of the parameter `$1`, which has them as JSON. */
const GIVEN = 'json_to_recordset($1::text::json) as given (address tid, id text)'

const fragments: QueryFragments = {
  // As a subquery, the time is computed once for a statement instead of once for each row.
  nowMs: `(select ${postgresTables.nowMs})`,
  eventBytes: EVENT_BYTES,
  candidate: `${EVENT_BYTES} || ' ' || ctid::text || ' ' || message_id`,
  list: (values) => JSON.stringify(values),
  isIn: (column, parameter) =>
    `${column} = any (array(select jsonb_array_elements_text(${parameter}::jsonb)))`,
  operand: (query) => `select * from (${query}) as operand`,
}

export const postgresEventSql: EventSql = {
  ...fragments,
  orderWithoutKey: 'key_hash',
  address: 'ctid::text',
  orSkip: 'on conflict do nothing',
  query,
  withIds,
  leaseOldest,
  indexHints: async () => [],
  asText: (expression) => `${expression}::text`,
  keysAfter: (table, limit) => looseKeyScanSql(fragments, table, limit),

  oldestOfKeys(table, columns, limits) {
    const keys = limits.map((limit, at) => `($${at + 1}::text, ${limit})`)
    return `select found.* from (values ${keys}) as wanted (hash, most),
  lateral (select ${columns} from ${table.name} where key_hash = hash order by seq limit most) as found`
  },

  async take(session, table, candidates, { assignments, condition, returning }) {
    if (candidates.length === 0) return []

    const text = `with target as (select locked.* from ${GIVEN}, lateral (
  select ctid, message_id from ${table.name} where ctid = address and (message_id = id and ${condition}) is true ${UNLOCKED}
) as locked)
update ${table.name} set ${assignments} where ${IS_TARGET} returning ${returning}`
    const given = candidates.map(({ address, message_id: id }) => ({ address, id }))
    return write(session, text, [JSON.stringify(given)])
  },

  update: (session, table, ids, assignments, values) =>
    changeAll(session, table, `update ${table.name} set ${assignments}`, ids, values),
  remove: (session, table, ids, addresses) =>
    changeAll(session, table, `delete from ${table.name}`, ids, [], addresses),
}

/** The first event of a key need not be among the oldest due ones, because a retry makes it due later than those behind it. */
async function leaseOldest<Row>(
  session: Session,
  table: IndexedTable,
  { isSelected, values }: { readonly isSelected: string; readonly values: readonly unknown[] },
  limits: LeaseLimits,
  { assignments, condition, returning }: Change,
): Promise<OldestLeased<Row>> {
  const sized = ['ctid', 'message_id', 'due_ms', `${EVENT_BYTES} as bytes`]
  const search = { columns: [...sized, 'key_hash'], limit: limits.events, locking: UNLOCKED }
  // The outer join gives the counts a row even if nothing was leased.
  const text = `with oldest as (${oldestDueSql(fragments, table, isSelected, search)}),
counted as (select key_hash as hash, count(*) as events from oldest group by key_hash),
found as (
  select ctid, message_id, due_ms, bytes from oldest where key_hash is null
  union all select locked.* from counted,
    lateral (select ctid as address, message_id as id from ${table.name} where key_hash = hash order by key_hash, seq limit 1) as head,
    lateral (select ${sized} from ${table.name} where ctid = address and (message_id = id and ${condition} and ${isSelected}) is true ${UNLOCKED}) as locked
),
target as (select ctid, message_id from (
  select *, sum(bytes) over (order by due_ms rows unbounded preceding) as total from found
) as summed where total - bytes < ${limits.bytes}),
leased as (update ${table.name} set ${assignments} where ${IS_TARGET} returning ${returning})
select ${namesOf(returning)},
  case when row_number() over () = 1 then (select json_agg(json_build_array(hash, events))::text from counted) end as counts
from (select) as one left join leased on true`
  const rows = await write<Row & { message_id: string | null; counts: string | null }>(session, text, values)

  const counts = new Map<string | null, number>(JSON.parse(rows[0]?.counts ?? '[]'))
  return { rows: rows.filter((row) => row.message_id !== null), counts }
}

/**
 * Without an idle limit, a write must commit by itself. It cannot have the planner settings then, because Kysely drops the
 * rows of a message with several statements. So a search with the settings comes first, and the write goes by `ctid`.
 */
function write<Row>(session: Session, text: string, values: readonly unknown[]): Promise<readonly Row[]> {
  return session.crashesOnDisconnect
    ? postgresTables.queryAlone(session, text, values.map(String))
    : query(session, text, values)
}

/**
 * For `message_id = id` in a table that it takes for empty, the planner may scan the whole index on
 * `(key_hash, seq, message_id)`. Only the primary key serves a range in this order.
 */
function withIds(table: IndexedTable): string {
  return `jsonb_array_elements_text($1::jsonb) as wanted (id), lateral (
  select ctid, * from ${table.name} where message_id between id and id order by message_id limit 1
) as found`
}

/** Runs an update or a delete on the rows with these ids. */
async function changeAll(
  session: Session,
  table: IndexedTable,
  change: string,
  ids: readonly string[],
  values: readonly string[],
  addresses?: readonly string[],
): Promise<void> {
  let target = `select ctid, message_id from ${withIds(table)}`
  let wanted = fragments.list(ids)
  if (addresses || session.crashesOnDisconnect) {
    const search = `select ctid::text as address, message_id as id from ${withIds(table)}`
    const given = addresses?.map((address, at) => ({ address, id: ids[at] }))
    wanted = JSON.stringify(given ?? (await query(session, search, [wanted])))
    target = `select address as ctid, id as message_id from ${GIVEN}`
  }

  const text = `with target as (${target}), changed as (${change} where ${IS_TARGET} returning message_id)
select message_id from target except select message_id from changed`
  const missed = await write<IdRow>(session, text, [wanted, ...values])
  if (missed.length === 0) return

  // A concurrent update has given these rows another `ctid`.
  const again = `${change} where ${fragments.isIn('message_id', '$1')}`
  await write(session, again, [fragments.list(idsOf(missed)), ...values])
}
