import type { Session } from '../session.ts'
import type { TableDatabase } from '../table-database.ts'
import { withSession } from '../table-database.ts'
import { missingTable } from './definitions.ts'

/** The tables that hold events, deduplication rows and runs. */
const TABLES: readonly string[] = [
  'fenbu_outbox',
  'fenbu_event',
  'fenbu_event_key',
  'fenbu_key',
  'fenbu_barrier',
  'fenbu_part',
  'fenbu_workflow',
]

const schemas = new WeakMap<TableDatabase, ReadonlyMap<string, string>>()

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
      if (schema !== undefined) names.set(name, schema)
    }
  })
  schemas.set(database, names)
}

/** The quoted schema of one of those tables; undefined where there are no schemas, or the connection decides. */
export function schemaIn(database: TableDatabase, name: string): string | undefined {
  return schemas.get(database)?.get(name) ?? (database.schema && `"${database.schema}"`)
}

/** The name by which statements refer to one of those tables. */
export function tableIn(database: TableDatabase, name: string): string {
  const schema = schemaIn(database, name)
  return schema === undefined ? name : `${schema}.${name}`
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
