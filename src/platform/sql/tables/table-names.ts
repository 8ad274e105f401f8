import type { Session } from '../session.ts'
import type { TableDatabase } from '../table-database.ts'
import { withSession } from '../table-database.ts'
import { missingTable } from './definitions.ts'

/** The tables that hold events and deduplication rows. */
export const TABLES: readonly string[] = [
  'fenbu_outbox',
  'fenbu_event',
  'fenbu_event_key',
  'fenbu_key',
  'fenbu_barrier',
  'fenbu_part',
]

const qualifiedNames = new WeakMap<TableDatabase, ReadonlyMap<string, string>>()

/**
 * Fixes the schema of fenbu's tables at the start. The application may later change the `search_path` or the current database
 * of a connection, for one transaction or for good. `named`: the quoted schema, if the application has chosen one.
 */
export async function locateTables(
  database: TableDatabase,
  named: string | undefined = database.schema && `"${database.schema}"`,
): Promise<void> {
  const schemaOf = database.dialect.tables?.schemaOf
  if (schemaOf === undefined) return
  const names = new Map<string, string>()
  await withSession(database, async (session) => {
    for (const name of TABLES) {
      const schema = named ?? (await schemaOf(session, name))
      if (schema !== undefined) names.set(name, `${schema}.${name}`)
    }
  })
  qualifiedNames.set(database, names)
}

/** The name by which statements refer to one of those tables. */
export function tableIn(database: TableDatabase, name: string): string {
  return qualifiedNames.get(database)?.get(name) ?? name
}

/** Creates one of fenbu's tables if absent. Fails with `ENGINE_TABLE_MISSING` instead if `createTables` is false. */
export async function ensureTable(
  database: TableDatabase,
  session: Session,
  { name, columns, index, module }: Readonly<Record<'name' | 'columns' | 'index' | 'module', string>>,
): Promise<void> {
  const { createTable, exists } = database.dialect.tables!
  if (database.createsTables !== false) await createTable(session, name, columns, index)
  else if (!(await exists(session, name))) throw missingTable(name, module)
}
