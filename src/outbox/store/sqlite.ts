import { sqliteTables } from '../../sql/internal.ts'
import { type EventSql, idsOf, looseKeyScanSql, type QueryFragments, unionOfKeysSql } from './event-sql.ts'

/** `octet_length` needs SQLite 3.43. */
const EVENT_BYTES = 'length(cast(event as blob))'

const fragments: QueryFragments = {
  nowMs: sqliteTables.nowMs,
  eventBytes: EVENT_BYTES,
  candidate: `${EVENT_BYTES} || '  ' || message_id`,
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
  orSkip: 'on conflict do nothing',
  withIds: (table) => `${table.by('message_id')} where ${HAS_ID}`,
  query: (session, text, values) => session.query(text, values),
  indexHints: (session, name) => session.query(INDEX_HINTS, [name]),
  oldestOfKeys: (table, columns, limits) => unionOfKeysSql(fragments, table, columns, limits),
  asText: (expression) => `cast(${expression} as text)`,
  keysAfter: (table, limit) => looseKeyScanSql(fragments, table, limit),

  async take(session, table, candidates, { assignments, condition, returning }) {
    if (candidates.length === 0) return []

    const text = `update ${table.by('message_id')} set ${assignments} where ${HAS_ID} and ${condition} returning ${returning}`
    return session.query(text, [fragments.list(idsOf(candidates))])
  },

  update: (session, table, ids, assignments, values) =>
    session.query(`update ${table.by('message_id')} set ${assignments} where ${HAS_ID}`, [
      fragments.list(ids),
      ...values,
    ]),
  remove: (session, table, ids) =>
    session.query(`delete from ${table.by('message_id')} where ${HAS_ID}`, [fragments.list(ids)]),
}
