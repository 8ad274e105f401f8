// The option `schema`: the schema of fenbu's tables in a PostgreSQL database.

import { invalidOption } from '../../base/index.ts'
import { classifySqlError } from '../../engines/index.ts'
import { warn } from '../../telemetry/index.ts'
import { readCommitted, selectJson } from '../dialects/postgres-queries.ts'
import type { TableDatabase } from '../table-database.ts'
import { withSession } from '../table-database.ts'
import { SCHEMA_NAME } from './definitions.ts'
import { TABLES } from './table-names.ts'

/** PostgreSQL truncates a longer name. */
const NAME_BYTES_MAX = 63

/** Conditions on a row of `pg_class`: this role can read the table; its schema has only fenbu's tables. */
export const IS_READABLE = `relkind = 'r' and has_schema_privilege(relnamespace, 'usage') and has_table_privilege(oid, 'select')`
export const IS_DEDICATED = `not exists (select from pg_class as sibling
  where sibling.relnamespace = pg_class.relnamespace and sibling.relkind in ('r', 'p') and sibling.relname !~ '^fenbu_')`

/** Condition for a table in a schema that `connect` has used. */
const HAS_RECEIPTS = `relnamespace in (select relnamespace from pg_class where relname = 'fenbu_receipt')`

/** Validates the option. `isPostgres`: whether any of the tables are in PostgreSQL. */
export function checkSchemaOption(where: string, schema: unknown, isPostgres: boolean): void {
  if (schema === undefined) return
  const isName = typeof schema === 'string' && SCHEMA_NAME.test(schema)
  if (!isPostgres || !isName || Buffer.byteLength(schema) > NAME_BYTES_MAX)
    throw invalidOption(
      where,
      'schema',
      schema,
      'up to 63 bytes of letters, digits, _ and -, on PostgreSQL only',
    )
}

/**
 * Warns of events and deduplication rows that were stored before the option `schema` was set or removed. With the option, those
 * are on the `search_path`; any other schema is taken for another service's. Without it, they are in a schema that, unlike a
 * tenant's, has no tables of the application. `only`: the tables of an outbox or inbox; without it, those of `connect`.
 */
export async function warnOfTablesLeftBehind(
  database: TableDatabase,
  only?: readonly string[],
): Promise<void> {
  const { schema } = database
  const isOther =
    schema === undefined
      ? `not pg_table_is_visible(oid) and ${IS_DEDICATED} and ${only ? 'true' : HAS_RECEIPTS}`
      : `pg_table_is_visible(oid) and relnamespace is distinct from to_regnamespace('"${schema}"')::oid`
  const candidates = `select relnamespace::regnamespace || '.' || relname as name from pg_class
where relname in ('${(only ?? TABLES).join(`', '`)}') and ${IS_READABLE} and ${isOther} order by 1`
  const tables = await withSession(database, (session) =>
    selectJson<{ name: string }>(readCommitted(session), candidates),
  )
  const filled: string[] = []
  for (const { name } of tables) if (await hasRows(database, name)) filled.push(name)
  const consequence = only?.includes('fenbu_workflow')
    ? 'their runs do not continue'
    : 'their events are not published, and their messages and keys can take effect again'
  if (filled.length > 0)
    warn(
      `${database.name} has rows in ${filled.join(', ')}, which this process does not read because of its option schema. If they belong to another service, leave them alone, and give each service a schema of its own. If this service has stored them, ${consequence}: give the option its earlier value, or move the rows`,
      { type: 'FenbuSchemaChanged' },
    )
}

async function hasRows(database: TableDatabase, table: string): Promise<boolean> {
  const text = `select 'yes' as found from ${table} limit 1`
  try {
    return (await withSession(database, (session) => readCommitted(session).query(text))).length > 0
  } catch (error) {
    // The table was dropped meanwhile.
    if (classifySqlError('postgres', error) === 'missing-table') return false
    throw error
  }
}
