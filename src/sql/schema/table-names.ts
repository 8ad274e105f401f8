import type { TableDatabase } from '../table-database.ts'
import { withSession } from '../table-database.ts'

/** The tables that hold events, deduplication rows and runs. */
const TABLES: readonly string[] = [
  'fenbu_outbox',
  'fenbu_outbox_failure',
  'fenbu_event',
  'fenbu_event_key',
  'fenbu_key',
  'fenbu_barrier',
  'fenbu_request',
  'fenbu_part',
  'fenbu_workflow',
]

const schemas = new WeakMap<TableDatabase, ReadonlyMap<string, string | undefined>>()

/**
 * Fixes the schema of fenbu's tables at the start. The application may later change the `search_path` or the current database
 * of a connection, for one transaction or for good. `named`: the quoted schema, if the application has chosen one.
 */
export async function locateTables(
  database: TableDatabase,
  named: string | undefined = database.schema && `"${database.schema}"`,
): Promise<void> {
  const schemasOf = database.dialect.tables?.schemasOf
  if (schemasOf === undefined) return
  const found = named ? [] : await withSession(database, (session) => schemasOf(session, TABLES))
  schemas.set(database, new Map(TABLES.map((name, at) => [name, named ?? found[at]])))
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
