import { KEYED_EVENT_COLUMNS, sqliteTables } from '../../../platform/sql/internal.ts'
import { dueSql } from '../../log/work-lease.ts'
import {
  EVENT_COLUMNS,
  type EventSql,
  LEASED_PREFIX,
  looseKeyScanSql,
  oldestDueSql,
  type QueryFragments,
  selectionValues,
  UNMARKED_SQL,
  unionOfKeysSql,
} from './event-sql.ts'

const { nowMs } = sqliteTables

const fragments: QueryFragments = {
  nowMs,
  list: (values) => JSON.stringify(values),
  isIn: (column, parameter) => `${column} in (select value from json_each(${parameter}))`,
  operand: (query) => `select * from (${query})`,
}

const HAS_ID = fragments.isIn('message_id', '$1')
/** The table's own indexes come before those that the application has added. */
const INDEX_HINTS = `select part.name as first_column, 'indexed by "' || replace(list.name, '"', '""') || '"' as hint
from pragma_index_list($1) list, pragma_index_info(list.name) part where part.seqno = 0 and not list.partial order by list.seq desc`

export const sqliteEventSql: EventSql = {
  ...fragments,
  orderWithoutKey: 'key_hash',
  query: (session, text, values) => session.query(text, values),
  indexHints: (session, name) => session.query(INDEX_HINTS, [name]),
  oldestOfKeys: (table, limits) => unionOfKeysSql(fragments, table, limits),
  asText: (expression) => `cast(${expression} as text)`,
  keysAfter: (table, limit) => looseKeyScanSql(fragments, table, limit),

  leaseDue(session, table, selection, limit, workLeaseMs) {
    const text = `update ${table.by('message_id')} set due_ms = ${nowMs} + ${workLeaseMs}
  where message_id in (${oldestDueSql(fragments, table, 'message_id', limit)}) returning ${EVENT_COLUMNS}`
    return session.query(text, selectionValues(fragments, selection))
  },

  leaseByIds(session, table, ids, workLeaseMs) {
    const text = `update ${table.by('message_id')} set due_ms = ${nowMs} + ${workLeaseMs}
  where ${HAS_ID} and ${dueSql(nowMs)} returning ${KEYED_EVENT_COLUMNS}`
    return session.query(text, [fragments.list(ids)])
  },

  markLeased(session, table, ids) {
    const text = `update ${table.by('message_id')} set options = ${LEASED_PREFIX} || substr(options, 2)
  where ${HAS_ID} and ${UNMARKED_SQL} returning message_id`
    return session.query(text, [fragments.list(ids)])
  },

  find: (session, table, columns, ids) =>
    session.query(`select ${columns} from ${table.by('message_id')} where ${HAS_ID}`, [fragments.list(ids)]),
  postpone: (session, table, ids, delayMs) =>
    session.query(`update ${table.by('message_id')} set due_ms = ${nowMs} + ${delayMs} where ${HAS_ID}`, [
      fragments.list(ids),
    ]),
  remove: (session, table, ids) =>
    session.query(`delete from ${table.by('message_id')} where ${HAS_ID}`, [fragments.list(ids)]),
}
