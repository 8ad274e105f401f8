import { randomUUID } from 'node:crypto'
import {
  BY_KEY,
  inOwnTransaction,
  mysqlTables,
  onPrimary,
  removeByKeys,
  type Session,
} from '../../sql/internal.ts'
import { type EventSql, type IndexedTable, idsOf, type QueryFragments, unionOfKeysSql } from './event-sql.ts'

/** Schema, table. A table has at most 64 indexes. */
const INDEXES = `select column_name as first_column, index_name as name from information_schema.statistics
  where table_schema = $1 and table_name = $2 and seq_in_index = 1 limit 64`

const fragments: QueryFragments = {
  nowMs: mysqlTables.nowMs,
  eventBytes: 'length(event)',
  candidate: `concat(length(event), '  ', message_id)`,
  // `in ()` is a syntax error, and no id or key hash is empty.
  list: (values) => (values.length === 0 ? [''] : values),
  isIn: (column, parameter) => `${column} in ${parameter}`,
  operand: (query) => `(${query})`,
}

/** For MariaDB and MySQL. Each query has a limit, which overrides `sql_select_limit`. */
export const mysqlEventSql: EventSql = {
  ...fragments,
  // For `order by key_hash`, these servers would sort all rows without a key.
  orderWithoutKey: 'seq',
  orSkip: 'on duplicate key update leases = leases',
  query,
  withIds,
  oldestOfKeys: (table, columns, limits) => unionOfKeysSql(fragments, table, columns, limits),
  asText: (expression) => `concat(${expression})`,

  async indexHints(session, name) {
    const dot = name.lastIndexOf('.')
    const schema = name.slice(1, dot - 1).replaceAll('``', '`')
    const rows = await query<{ first_column: string; name: string }>(session, INDEXES, [
      schema,
      name.slice(dot + 1),
    ])
    return rows.map(({ first_column, name }) => ({
      first_column,
      hint: `force index (\`${name.replaceAll('`', '``')}\`)`,
    }))
  },

  // These servers choose a loose index scan by the statistics. This scan skips the keys in `$4`, and the next one skips the rest of its last key.
  // The condition on `due_ms` is always true. Without it the index covers the query, and MySQL may then scan it from its start.
  keysAfter: (table, limit) => `select key_hash, count(*) as events from (
  select key_hash from ${table.by('key_hash')} where key_hash > $3 and key_hash not in $4 and due_ms - due_ms = 0 order by key_hash limit ${limit}
) as scan group by key_hash`,

  // There is no `update … returning`, so the column `taker` shows which update has changed a row.
  async take(session, table, candidates, { assignments, condition, returning }) {
    if (candidates.length === 0) return []

    const values = [idsOf(candidates), randomUUID()]
    const change = `update ${table.name} ${BY_KEY} set ${assignments}, taker = $2 where message_id in $1 and ${condition}`
    await inOwnTransaction(session, change, values)

    const changed = `select ${returning} from ${withIds(table)} and taker = $2 limit ${candidates.length}`
    return query(session, changed, values)
  },

  update(session, table, ids, assignments, values) {
    const text = `update ${table.name} ${BY_KEY} set ${assignments} where message_id in $1`
    return inOwnTransaction(session, text, [ids, ...values])
  },

  remove: (session, table, ids) => removeByKeys(session, table.name, 'message_id', ids),
}

/** A replica may lack the events and leases that the relay's next write depends on. */
function query<Row>(session: Session, text: string, values: readonly unknown[]): Promise<readonly Row[]> {
  return inOwnTransaction(session, onPrimary(text), values)
}

function withIds(table: IndexedTable): string {
  return `${table.name} ${BY_KEY} where message_id in $1`
}
