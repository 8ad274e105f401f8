// Tables that exist once in a database. They are looked up in the catalog, because roles with different `search_path`s would
// each find tables of their own, and would not see each other.

import type { PostgresEngine } from '../../engines/postgres/postgres.ts'
import { missingTable, type TableDefinition } from './definitions.ts'

/** The tables that a module needs, and what it may do to get them. */
export interface SharedTables {
  /** The module's name in `fenbu schema`. */
  readonly module: string
  /** In the order of their creation. The first one identifies the schema, and the last one shows that all exist. */
  readonly tables: readonly TableDefinition[]
  /** Restricts the search to one schema; checked by `checkSchemaName`. */
  readonly named: string | undefined
  readonly createsTables: boolean
  /** The privileges that the role needs on the first table. */
  readonly privileges: readonly string[]
}

/** One schema that has the tables. All columns are text, which the application's type parsers leave alone. */
export interface FoundTables {
  /** Quoted where SQL needs it, as is `role`. */
  readonly schema: string
  readonly role: string
  /** `true` or `false`, as is `usable`. */
  readonly complete: string
  readonly usable: string
}

/**
 * Returns each schema that has the tables, and creates them if there is none. Existing tables are used where they are,
 * because other processes may have rows in them. Fails with `ENGINE_TABLE_MISSING` if it may not create them.
 */
export async function findOrCreateTables(
  engine: PostgresEngine,
  wanted: SharedTables,
): Promise<readonly FoundTables[]> {
  const find = (): Promise<readonly FoundTables[]> => engine.query<FoundTables>(findStatement(wanted))
  // A role that may not create tables can still use those that exist.
  const existing = await find()
  if (!areMissing(existing)) return existing
  if (!wanted.createsTables) throw missingTable(wanted.tables[0]!.name, wanted.module)

  // This also fails if another role has just created them, in a schema that this one may not use.
  const [creation] = await Promise.allSettled([engine.query(createStatement(wanted))])
  const found = await find()
  if (creation.status === 'rejected' && areMissing(found)) throw creation.reason
  return found
}

function areMissing([first, second]: readonly FoundTables[]): boolean {
  return second === undefined && first?.complete !== 'true'
}

/** The `from` and `where` clauses that list the tables. Every role may read the catalog. */
function candidatesOf({ tables, named }: SharedTables): string {
  return `from pg_class first_table join pg_namespace on pg_namespace.oid = first_table.relnamespace
left join pg_class last_table on last_table.relnamespace = first_table.relnamespace and last_table.relname = '${tables.at(-1)!.name}'
where first_table.relname = '${tables[0]!.name}' and first_table.relkind in ('r', 'p') and first_table.relpersistence <> 't'
${named === undefined ? '' : `and nspname = '${named}'`}`
}

function findStatement(wanted: SharedTables): string {
  const privileges = wanted.privileges.map((each) => `has_table_privilege(first_table.oid, '${each}')`)
  return `select quote_ident(nspname) as schema, quote_ident(current_user) as role, (last_table.oid is not null)::text as complete,
(has_schema_privilege(first_table.relnamespace, 'usage') and has_table_privilege(last_table.oid, 'select')
  and ${privileges.join(' and ')})::text as usable
${candidatesOf(wanted)} order by nspname`
}

/**
 * One implicit transaction, so that an error leaves none open. It searches again under the advisory lock, which needs read
 * committed to see the tables of a concurrent creator. New tables go to the current schema.
 */
function createStatement(wanted: SharedTables): string {
  const { tables, named } = wanted
  return `set transaction isolation level read committed;
select pg_advisory_xact_lock(hashtext('${tables[0]!.name}'));
select set_config('search_path', coalesce(
  (select quote_ident(nspname) ${candidatesOf(wanted)} limit 1),
  ${named === undefined ? "current_setting('search_path')" : `quote_ident('${named}')`}), true);
${tables.flatMap(({ create }) => create).join(';\n')}`
}
