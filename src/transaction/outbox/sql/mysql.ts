import { randomUUID } from 'node:crypto'
import type { Session } from '../../../platform/sql/internal.ts'
import {
  BY_KEY,
  inOwnTransaction,
  KEYED_EVENT_COLUMNS,
  mysqlTables,
  removeByKeys,
} from '../../../platform/sql/internal.ts'
import { dueSql } from '../../log/work-lease.ts'
import {
  EVENT_COLUMNS,
  type EventSql,
  type IdRow,
  type IndexedTable,
  LEASED_PREFIX,
  oldestDueSql,
  type QueryFragments,
  selectionValues,
  UNMARKED_SQL,
  unionOfKeysSql,
} from './event-sql.ts'

const { nowMs } = mysqlTables
/** Schema, table. A table has at most 64 indexes. */
const INDEXES = `select column_name as first_column, index_name as name from information_schema.statistics
  where table_schema = $1 and table_name = $2 and seq_in_index = 1 limit 64`

const fragments: QueryFragments = {
  nowMs,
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
  query: inOwnTransaction,
  oldestOfKeys: (table, limits) => unionOfKeysSql(fragments, table, limits),
  asText: (expression) => `concat(${expression})`,

  async indexHints(session, name) {
    const dot = name.lastIndexOf('.')
    const schema = name.slice(1, dot - 1).replaceAll('``', '`')
    const rows = await inOwnTransaction<{ first_column: string; name: string }>(session, INDEXES, [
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

  async leaseDue(session, table, selection, limit, workLeaseMs) {
    const text = oldestDueSql(fragments, table, 'message_id', limit)
    const due = await inOwnTransaction<IdRow>(session, text, selectionValues(fragments, selection))
    if (due.length === 0) return []

    const ids = due.map((row) => row.message_id)
    return update(session, table, ids, leasing(workLeaseMs), EVENT_COLUMNS)
  },

  leaseByIds: (session, table, ids, workLeaseMs) =>
    update(session, table, ids, leasing(workLeaseMs), KEYED_EVENT_COLUMNS),

  markLeased(session, table, ids) {
    const assignment = `options = concat(${LEASED_PREFIX}, substr(options, 2))`
    return update(session, table, ids, { assignment, condition: UNMARKED_SQL }, 'message_id')
  },

  find(session, table, columns, ids) {
    const text = `select ${columns} from ${table.name} ${BY_KEY} where message_id in $1 limit ${ids.length}`
    return inOwnTransaction(session, text, [ids])
  },

  postpone(session, table, ids, delayMs) {
    const text = `update ${table.name} ${BY_KEY} set due_ms = ${nowMs} + ${delayMs} where message_id in $1`
    return inOwnTransaction(session, text, [ids])
  },

  remove: (session, table, ids) => removeByKeys(session, table.name, 'message_id', ids),
}

interface Change {
  readonly assignment: string
  readonly condition: string
}

function leasing(workLeaseMs: number): Change {
  return { assignment: `due_ms = ${nowMs} + ${workLeaseMs}`, condition: dueSql(nowMs) }
}

/** There is no `update … returning`, so the column `taker` shows which update has changed a row. */
async function update<Row>(
  session: Session,
  table: IndexedTable,
  ids: readonly string[],
  { assignment, condition }: Change,
  returning: string,
): Promise<readonly Row[]> {
  const values = [ids, randomUUID()]
  const change = `update ${table.name} ${BY_KEY} set ${assignment}, taker = $2 where message_id in $1 and ${condition}`
  await inOwnTransaction(session, change, values)

  const changed = `select ${returning} from ${table.name} ${BY_KEY} where message_id in $1 and taker = $2 limit ${ids.length}`
  return inOwnTransaction(session, changed, values)
}
