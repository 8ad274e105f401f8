import type { Session } from '../session.ts'
import {
  type EventTable,
  isExpiredSql,
  KEYED_EVENT_COLUMNS,
  type KeyedEventTable,
  rowSql,
  type TableSql,
  valuesSql,
} from './table-sql.ts'

/** Most expired rows that one statement deletes. */
const REMOVED_MAX = 1_000

interface SqlFragments
  extends Pick<TableSql, 'dialect' | 'nowMs' | 'exists' | 'createTable' | 'schemaOf' | 'refusesNul'> {
  /** Suffix of a query that selects rows for update, and skips locked ones. */
  readonly free: string
  /** True if several transactions can write at the same time. */
  readonly hasRowLocks: boolean
  /** Condition for the rows that `select … from ${source}` finds in the order of `column`. It must not scan the table again. */
  isAmong(source: string, column: string): string
  /** Wraps a session for statements that run outside of the application's transactions. */
  alone?(session: Session): Pick<Session, 'query'>
}

/**
 * Table SQL for databases that have `on conflict` and `returning`, and do not lock the rows that a statement only
 * scans.
 */
export function standardTables(fragments: SqlFragments): TableSql {
  const { alone = (session) => session } = fragments
  const inserts = new Map<string, string>()
  return {
    ...(fragments.schemaOf && { schemaOf: fragments.schemaOf }),
    dialect: fragments.dialect,
    nowMs: fragments.nowMs,
    types: { key: 'text', text: 'text' },
    exists: fragments.exists,
    createTable: fragments.createTable,
    insertsAtOnce: true,
    refusesNul: fragments.refusesNul ?? false,
    insertIfAbsent(session, table, rows) {
      const columns = Object.keys(rows[0]!)
      const key = `${table} ${columns} ${rows.length}`
      if (!inserts.has(key)) inserts.set(key, insertIfAbsentSql(table, columns, rows.length))
      const text = inserts.get(key)!
      return session.query(text, rows.flatMap(Object.values))
    },
    async removeExpired(session, table, expiry) {
      const { column, isUpdated } = expiry
      const isExpired = isExpiredSql(expiry)
      const isOldest = fragments.isAmong(
        `${table} where ${isExpired} order by ${column} limit ${REMOVED_MAX} ${isUpdated ? fragments.free : ''}`,
        column,
      )
      // The condition is repeated for a row that another transaction updates meanwhile. Without the addition, outdated
      // statistics make the planner read all expired rows through the index.
      const isStillExpired = isExpiredSql({ ...expiry, column: `${column} + 0` })
      const text = `delete from ${table} where ${isOldest} and ${isStillExpired} returning 'yes' as removed`
      return (await alone(session).query(text)).length >= REMOVED_MAX
    },
    queryAlone: (session, text, values) => alone(session).query(text, values),
    orUpdate: (key, columns) =>
      `on conflict (${key}) do update set ${columns.map((name) => `${name} = excluded.${name}`)}`,
    events: eventTable(fragments),
    keyedEvents: keyedEventTable(fragments),
    givenRows,
  }
}

function givenRows(rows: readonly (readonly string[])[], condition: string): string {
  return `(${valuesSql(rows)}) as given where ${condition}`
}

function insertIfAbsentSql(table: string, columns: readonly string[], count: number): string {
  const rows = Array.from(
    { length: count },
    (_, row) => `(${columns.map((_, at) => `$${row * columns.length + at + 1}`)})`,
  )
  return `insert into ${table} (${columns}) values ${rows} on conflict do nothing returning ${columns.at(-1)}`
}

function eventTable({ nowMs }: SqlFragments): EventTable {
  return {
    columns: `message_id text primary key, topic text not null, event text not null,
  due_ms bigint not null default (${nowMs})`,
  }
}

function keyedEventTable(fragments: SqlFragments): KeyedEventTable {
  const { nowMs, hasRowLocks } = fragments
  return {
    columns: `${eventTable(fragments).columns}, options text not null, key_hash text, seq bigint not null default 0,
  unique (key_hash, seq, message_id)`,
    ...(hasRowLocks && { counterColumns: 'key_hash text primary key, seq bigint not null' }),
    append({ events, keys }, values, keyHash, condition) {
      const insert = (seq: string): string =>
        `insert into ${events} (${KEYED_EVENT_COLUMNS}, seq) ${rowSql(`$1, $2, $3, $4, $5, (${seq})`, condition)}`
      const counted = `insert into ${keys} as counter (key_hash, seq) ${rowSql(`$5, ${nowMs} * 1000`, condition)}
  on conflict (key_hash) do update set seq = greatest(counter.seq + 1, excluded.seq) returning seq`
      const text = hasRowLocks
        ? `with counted as (${counted}) ${insert('select seq from counted')}`
        : insert(`select coalesce(max(seq), 0) + 1 from ${events} where key_hash = $5`)
      return [[text, [...values, keyHash]]]
    },
    ...(hasRowLocks && {
      reserve: (
        { keys },
        keyHashes,
        count,
        condition = 'true',
      ) => `insert into ${keys} as counter (key_hash, seq)
  select column1, ${nowMs} * 1000 + ${count - 1} from ${givenRows(
    keyHashes.map((hash) => [hash]),
    condition,
  )}
  on conflict (key_hash) do update set seq = greatest(counter.seq + ${count}, excluded.seq)`,
    }),
    // With the order, the planner reads the index even if its statistics show an empty table.
    reservedAfter: ({ events, keys }, keyHash, count) =>
      hasRowLocks
        ? `(select seq - ${count} from ${keys} where key_hash >= ${keyHash} order by key_hash limit 1)`
        : `(select coalesce(max(seq), 0) from ${events} where key_hash = ${keyHash})`,
  }
}
