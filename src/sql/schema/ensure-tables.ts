// Migrations on a database of the application, at the start of a module.

import type { Session } from '../session.ts'
import { type TableDatabase, withSession } from '../table-database.ts'
import type { FoundTable } from './catalog.ts'
import type { TableDefinition } from './definitions.ts'
import { MIGRATION_WAIT_MS, Migration, type MigrationOptions } from './migration.ts'
import { schemaIn } from './table-names.ts'

interface EnsureOptions extends Pick<MigrationOptions, 'privileges' | 'signal'> {
  /** A session of the database that the caller holds. Without it, each step borrows one. */
  readonly session?: Session
}

/**
 * Creates the missing tables and adds the missing columns, or fails with `ENGINE_TABLE_MISSING`. `module` is the name in
 * `fenbu schema`. Current tables cost one query, and need no right to DDL.
 */
export async function ensureTables(
  database: TableDatabase,
  module: string,
  tables: readonly TableDefinition[],
  options: EnsureOptions = {},
): Promise<void> {
  await migrationOf(database, module, tables, options).run()
}

/** Fails like `ensureTables`, as far as the catalog tells, and changes nothing. */
export async function checkTables(...given: Parameters<typeof ensureTables>): Promise<void> {
  await migrationOf(...given).check()
}

/** Reads one table of `tableIn` from the catalog. Unlike a query of a missing table, that leaves no error in any log. */
export async function findTable(
  database: TableDatabase,
  name: string,
  signal?: AbortSignal,
): Promise<FoundTable> {
  const [plan] = await migrationOf(database, '', [{ name, create: [] }], { signal }).plan()
  return plan!.found
}

function migrationOf(
  database: TableDatabase,
  module: string,
  tables: readonly TableDefinition[],
  { privileges, signal, session: held }: EnsureOptions = {},
): Migration {
  const { dialect, queryAlone } = database.dialect.tables!
  const borrow = <Result>(work: (session: Session) => Promise<Result>): Promise<Result> =>
    held ? work(held) : withSession(database, work, signal)
  return new Migration({
    dialect,
    module,
    tables: tables.map((table) => ({ ...table, schema: schemaIn(database, table.name) })),
    createsTables: database.createsTables !== false,
    privileges,
    signal,
    waitMs: MIGRATION_WAIT_MS + (database.recoveryMs ?? 0),
    // Without `autocommit`, a query on MySQL would leave a transaction open.
    read: (work) =>
      borrow((session) =>
        work(dialect === 'mysql' ? { query: (text) => queryAlone(session, text, []) } : session),
      ),
    change: (work) =>
      borrow((session) =>
        dialect === 'mysql' && session.onConnection ? session.onConnection(work) : work(session),
      ),
  })
}
