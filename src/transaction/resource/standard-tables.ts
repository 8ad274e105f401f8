import { dueSql } from '../log/work-lease.ts'
import type { Session } from './session.ts'
import type { EventTable, TableSql } from './tables.ts'

interface SqlFragments extends Pick<TableSql, 'nowMs' | 'createTable' | 'schemaOf'> {
  /** Suffix of a query that selects rows for update, and skips locked ones. */
  readonly free: string
  /** Subquery for the strings of a parameter that is a JSON array. */
  texts(parameter: string): string
  /** Wraps a session for statements that run outside of the application's transactions. */
  alone?(session: Session): Pick<Session, 'query'>
}

/**
 * Table SQL for databases that have `on conflict` and `returning`, and do not lock the rows that a statement only
 * scans.
 */
export function standardTables(fragments: SqlFragments): TableSql {
  const { alone = (session) => session } = fragments
  return {
    ...(fragments.schemaOf && { schemaOf: fragments.schemaOf }),
    nowMs: fragments.nowMs,
    types: { key: 'text', text: 'text' },
    createTable: fragments.createTable,
    insertIfAbsent(session, table, rows) {
      const columns = Object.keys(rows[0]!)
      const placeholders = rows.map(
        (_, row) => `(${columns.map((_, at) => `$${row * columns.length + at + 1}`)})`,
      )
      const text = `insert into ${table} (${columns}) values ${placeholders} on conflict do nothing returning ${columns}`
      return session.query(text, rows.flatMap(Object.values))
    },
    async removeWhere(session, table, _, condition) {
      await alone(session).query(`delete from ${table} where ${condition}`)
    },
    events: eventTable(fragments),
  }
}

function eventTable({ nowMs, free, texts, alone = (session) => session }: SqlFragments): EventTable {
  return {
    columns: `message_id text primary key, topic text not null, event text not null,
  due_ms bigint not null default (${nowMs})`,
    leaseDue(session, table, topics, limit, workLeaseMs) {
      const text = `with due as (
  select message_id from ${table} where ${dueSql(nowMs)} and topic in ${texts('$1')}
  order by due_ms limit ${limit} ${free}
)
update ${table} set due_ms = ${nowMs} + ${workLeaseMs}
where message_id in (select message_id from due) returning message_id, topic, event`
      return alone(session).query(text, [JSON.stringify(topics)])
    },
    async postpone(session, table, messageIds, delayMs) {
      const text = `update ${table} set due_ms = ${nowMs} + ${delayMs} where message_id in ${texts('$1')}`
      await alone(session).query(text, [JSON.stringify(messageIds)])
    },
    async remove(session, table, messageIds) {
      const text = `delete from ${table} where message_id in ${texts('$1')}`
      await alone(session).query(text, [JSON.stringify(messageIds)])
    },
  }
}
