import { shownError } from '../../../platform/base/index.ts'
import { classifySqlError, isSqlRefusal } from '../../../sql/connection/index.ts'
import type { SqliteConnection } from '../../../sql/connection/sqlite/index.ts'
import { txError } from '../../../sql/internal.ts'
import { decodeRedo, type Entry, redoOf } from './redo-record.ts'
import { remapRedo } from './remap.ts'
import { versionOf } from './schema.ts'
import { bound, quoted } from './values.ts'

const USER_TRIGGERS = `select name, sql from main.sqlite_schema
where type = 'trigger' and name not glob 'fenbu_guard_*' order by rowid`

/**
 * Applies a redo record, within a transaction that has foreign keys off. Constraints were checked when the application's
 * statements ran, and triggers have had their effect: neither may act again. Fails with `TX_UNAVAILABLE` if the schema was
 * changed after the vote in a way that contradicts the record.
 */
export function redo(connection: SqliteConnection, text: string): void {
  const { header, entries } = decodeRedo(text)
  const rowidTables = header?.shapes.map(({ hasHiddenKey }) => hasHiddenKey) ?? []
  if (header?.schemaVersion === versionOf(connection) && tryEntries(connection, entries, rowidTables)) return
  try {
    withoutChecksAndTriggers(connection, () => {
      if (header) remapRedo(connection, redoOf(header, entries))
      else for (const [statement, values] of entries) connection.run(statement, values.map(bound))
    })
  } catch (cause) {
    if (!isStatementError(cause)) throw cause
    const why = `the schema of ${connection.path} was changed while a branch was prepared, and now refuses it (${shownError(cause)}): revert that change with the tool that made it, and the commit completes`
    throw txError('TX_UNAVAILABLE', why, { cause })
  }
}

/** The usual case: runs the stored statements. False, with nothing changed, if one is refused or misses its row. */
function tryEntries(
  connection: SqliteConnection,
  entries: readonly Entry[],
  rowidTables: readonly boolean[],
): boolean {
  connection.exec('savepoint fenbu_redo')
  try {
    const isDone = entries.every(([statement, values, note]) => {
      const { rowCount } = connection.run(statement, values.map(bound))
      return rowCount > 0 || note?.[0] !== 'deleted' || !rowidTables[note[1]]
    })
    if (isDone) return true
  } catch (error) {
    if (!isStatementError(error)) throw error
  }
  connection.exec('rollback to fenbu_redo')
  return false
}

/** An UPDATE evaluates only the checks of the columns that it sets, and a check can depend on the time. */
function withoutChecksAndTriggers(connection: SqliteConnection, action: () => void): void {
  const triggers = connection.query<{ name: string; sql: string }>(USER_TRIGGERS).rows
  for (const { name } of triggers) connection.exec(`drop trigger main.${quoted(name)}`)
  connection.exec('pragma ignore_check_constraints = on')
  try {
    action()
  } finally {
    connection.exec('pragma ignore_check_constraints = off')
  }
  for (const { sql } of triggers) connection.exec(sql)
}

/** Whether SQLite refused the statement itself, rather than the disk. */
function isStatementError(error: unknown): boolean {
  const kind = classifySqlError('sqlite', error)
  return isSqlRefusal('sqlite', error) && kind !== 'disk-full' && kind !== 'corrupt'
}
