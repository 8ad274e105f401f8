import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { onTestFinished } from 'vitest'
import type { TransactionId } from '../../src/protocols/atomic-commit/index.ts'
import { type SqliteConnection, sqliteOf } from '../../src/sql/connection/sqlite/index.ts'
import { openSqlite } from '../../src/transaction/index.ts'
import { databaseOf } from '../../src/transaction/resource/databases.ts'

export async function temporaryDirectory(): Promise<string> {
  const directory = await mkdtemp(`${tmpdir()}/fenbu-redo-`)
  onTestFinished(() => rm(directory, { recursive: true }))
  return directory
}

/** A file that takes part in two-phase commit, driven step by step, and `other`: a connection of another program. */
export async function openBranchFile(path: string, setup: string) {
  const other = (await sqliteOf(`sqlite:${path}`)).connect()
  other.exec(`pragma synchronous = off; ${setup}`)
  const file = await openSqlite(`sqlite:${path}`)
  const { dialect, open } = databaseOf('redo', file)
  const part = { transaction: 'c/1/1' as TransactionId, database: 'redo' }
  return {
    other,
    /** Runs the statements and votes. `errors` has the message of each one that failed. */
    async vote(statements: readonly string[]) {
      const session = await open()
      await dialect.begin(session, part, { lockTimeoutMs: 60_000, timeoutMs: 60_000 })
      const errors = []
      for (const text of statements) errors.push(await session.query(text).then(() => undefined, messageOf))
      try {
        const { hasChanged } = await dialect.inspect(session, part)
        await (hasChanged ? dialect.prepare(session, part) : dialect.commitOnePhase(session, part))
        return { errors, vote: hasChanged ? 'yes' : 'read-only' }
      } catch (refusal) {
        await dialect.rollBack(session, part)
        return { errors, vote: 'no', refusal }
      } finally {
        session.release(false)
      }
    },
    async end(decision: 'commit' | 'rollback') {
      const session = await open()
      return dialect.complete(session, part, decision).finally(() => session.release(false))
    },
    async close() {
      await file.close()
      other.close()
    },
  }
}

export function messageOf(error: unknown): string {
  return (error as Error).message
}

/** The header fields and every stored value of a file, without fenbu's tables. Rows are sorted. */
export function dump(connection: SqliteConnection, withRowids = true): Record<string, unknown> {
  const tables = connection.query<{ name: string; wr: number }>(
    `select name, wr from pragma_table_list
    where schema = 'main' and type = 'table' and name <> 'sqlite_schema' and name not glob 'fenbu_*'`,
  ).rows
  const quoted = (name: string) => `"${name.replaceAll('"', '""')}"`
  const content = tables.map(({ name, wr }) => {
    const columns = connection.query<{ name: string }>('select name from pragma_table_xinfo($1)', [name]).rows
    const names = columns.map((column) => quoted(column.name))
    if (withRowids && !wr && !name.startsWith('sqlite_')) names.push('_rowid_')
    const list = names.map(
      (each, i) => `iif(typeof(${each}) = 'real', ${each}, typeof(${each}) || hex(${each})) c${i}`,
    )
    const own = name.startsWith('sqlite_stat') ? `where tbl not glob 'fenbu_*'` : ''
    const { rows } = connection.query<object>(`select ${list} from ${quoted(name)} ${own}`)
    const texts = rows.map((row) =>
      Object.values(row)
        .map((value) => (Object.is(value, -0) ? '-0' : value))
        .join(),
    )
    return [name, texts.sort()]
  })
  const header = connection.query('select * from pragma_user_version, pragma_application_id').rows[0]
  return { header: { ...header! }, ...Object.fromEntries(content) }
}
