import { KEYED_EVENT_COLUMNS, sqliteTables } from '../../../platform/sql/internal.ts'
import { dueSql } from '../../log/work-lease.ts'
import {
  EVENT_COLUMNS,
  type EventSql,
  findCandidates,
  idsOf,
  LEASED_PREFIX,
  type LeasedRow,
  leasedEventsOf,
  looseKeyScanSql,
  oldestDueSql,
  type QueryFragments,
  selectionValues,
  UNMARKED_SQL,
  unionOfKeysSql,
  withinBytesSql,
} from './event-sql.ts'

const { nowMs } = sqliteTables

const fragments: QueryFragments = {
  nowMs,
  // `octet_length` needs SQLite 3.43.
  eventBytes: 'length(cast(event as blob))',
  list: (values) => JSON.stringify(values),
  isIn: (column, parameter) => `${column} in (select value from json_each(${parameter}))`,
  operand: (query) => `select * from (${query})`,
}

const HAS_ID = fragments.isIn('message_id', '$1')
const MARK = `options = ${LEASED_PREFIX} || substr(options, 2)`
/** The table's own indexes come before those that the application has added. */
const INDEX_HINTS = `select part.name as first_column, 'indexed by "' || replace(list.name, '"', '""') || '"' as hint
from pragma_index_list($1) list, pragma_index_info(list.name) part where part.seqno = 0 and not list.partial order by list.seq desc`

export const sqliteEventSql: EventSql = {
  ...fragments,
  orderWithoutKey: 'key_hash',
  query: (session, text, values) => session.query(text, values),
  indexHints: (session, name) => session.query(INDEX_HINTS, [name]),
  oldestOfKeys: (table, columns, limits) => unionOfKeysSql(fragments, table, columns, limits),
  asText: (expression) => `cast(${expression} as text)`,
  keysAfter: (table, limit) => looseKeyScanSql(fragments, table, limit),

  async leaseDue(session, table, selection, limits, workLeaseMs) {
    const columns = `message_id, due_ms, ${fragments.eventBytes} as bytes`
    const due = oldestDueSql(fragments, table, selection, columns, limits.events)
    const text = `update ${table.by('message_id')} set due_ms = ${nowMs} + ${workLeaseMs}
  where message_id in (${withinBytesSql('message_id', due, limits.bytes)}) returning ${EVENT_COLUMNS}`
    return leasedEventsOf(await session.query(text, selectionValues(fragments, selection)), limits)
  },

  // `returning` shows only the new values of a row, so the events that are already marked need another statement.
  async leaseByIds(session, table, ids, bytesMax, workLeaseMs) {
    const candidates = await findCandidates(sqliteEventSql, session, table, ids, bytesMax)
    const lease = async (isOriginal: boolean): Promise<readonly LeasedRow[]> => {
      const wanted = candidates.filter(({ original }) => (original !== null) === isOriginal)
      if (wanted.length === 0) return []

      const text = `update ${table.by('message_id')} set due_ms = ${nowMs} + ${workLeaseMs}
  ${isOriginal ? `, ${MARK} where ${UNMARKED_SQL} and` : 'where'} ${HAS_ID} and ${dueSql(nowMs)}
  returning ${KEYED_EVENT_COLUMNS}, ${isOriginal ? `'yes'` : 'null'} as original`
      return session.query(text, [fragments.list(idsOf(wanted))])
    }
    return [...(await lease(false)), ...(await lease(true))]
  },

  markLeased(session, table, ids) {
    const text = `update ${table.by('message_id')} set ${MARK}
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
