import type { Session } from '../session.ts'
import { isExpiredSql, type TableSql } from './table-sql.ts'

/** Most expired rows that one statement deletes. */
const REMOVED_MAX = 1_000

interface SqlFragments extends Pick<TableSql, 'dialect' | 'nowMs' | 'exists' | 'schemasOf' | 'refusesNul'> {
  /** Suffix of a query that selects rows for update, and skips locked ones. */
  readonly free: string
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
    ...(fragments.schemasOf && { schemasOf: fragments.schemasOf }),
    dialect: fragments.dialect,
    nowMs: fragments.nowMs,
    types: { key: 'text', text: 'text' },
    exists: fragments.exists,
    insertsAtOnce: true,
    // The insert fails with a serialization error if the snapshot hides the row.
    readsLatest: '',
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
    givenRows,
  }
}

function givenRows(rows: readonly (readonly string[])[], condition: string): string {
  return `(values ${rows.map((row) => `(${row})`)}) as given where ${condition}`
}

function insertIfAbsentSql(table: string, columns: readonly string[], count: number): string {
  const rows = Array.from(
    { length: count },
    (_, row) => `(${columns.map((_, at) => `$${row * columns.length + at + 1}`)})`,
  )
  return `insert into ${table} (${columns}) values ${rows} on conflict do nothing returning ${columns.at(-1)}`
}
