// Creates fenbu's tables and schemas in PostgreSQL, where concurrent `create … if not exists` statements collide in the catalog.

import type { PostgresEngine } from '../connection/postgres/index.ts'
import { warningOfWait } from '../lock-wait.ts'
import type { Session } from '../session.ts'
import { missingTable, type TableDefinition } from './definitions.ts'

/** The call that serialises creators until the end of the transaction. All processes of a rolling deploy must take the same keys, so a name never changes. */
export function creationLock(name: string): string {
  return `pg_advisory_xact_lock(hashtext('${name}'))`
}

/** Reports a statement with a `creationLock` if it has to wait. `what` names the table or the schema. */
export function creating<Result>(what: string, statement: Promise<Result>): Promise<Result> {
  const holder = "another transaction that creates or migrates fenbu's tables, and holds their advisory lock"
  return warningOfWait(statement, `the creation of ${what}`, holder)
}

/** Creates a module's tables in one implicit transaction, so that an error leaves none open. `setup` runs first, under the lock. */
export function createTablesSql(tables: readonly TableDefinition[], setup: readonly string[] = []): string {
  const lock = `select ${creationLock(tables[0]!.name)}`
  return [lock, ...setup, ...tables.flatMap(({ create }) => create)].join(';\n')
}

/**
 * Runs statements of which the first creates the table, unless another process has created it. `if not exists` is
 * avoided because `create index` and `alter table` lock the table before they check. They would wait for prepared
 * branches, and block all other writers of the table meanwhile.
 */
export async function createOnce(
  session: Pick<Session, 'query'>,
  table: string,
  statements: string,
): Promise<void> {
  const text = `do $$ begin
  perform ${creationLock(table.split('.').at(-1)!)};
  ${statements};
exception when duplicate_table then null;
end $$`
  await creating(table, session.query(text))
}

/** Takes no lock if the schema exists. */
export async function createSchema(
  client: { query(text: string): Promise<unknown> },
  schema: string,
): Promise<void> {
  await creating(`the schema ${schema}`, client.query(createSchemaSql(schema)))
}

/** Looks first, because `if not exists` needs the privilege to create schemas even if the schema exists. */
export function createSchemaSql(schema: string): string {
  const exists = `exists (select from pg_namespace where nspname = '${schema}')`
  return `do $$ begin
  if ${exists} then return; end if;
  perform ${creationLock('fenbu_schema')};
  if not ${exists} then create schema "${schema}"; end if;
exception when duplicate_schema or unique_violation then null;
end $$`
}

/**
 * Tables that exist once in a database. They are looked up in the catalog, because roles with different `search_path`s would
 * each find tables of their own, and would not see each other.
 */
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
  const [creation] = await Promise.allSettled([
    creating(`the ${wanted.module} tables`, engine.query(createStatement(wanted))),
  ])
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
 * Searches again under the lock, which needs read committed to see the tables of a concurrent creator. New tables go to the
 * current schema.
 */
function createStatement(wanted: SharedTables): string {
  const { tables, named } = wanted
  const enterSchema = `select set_config('search_path', coalesce(
  (select quote_ident(nspname) ${candidatesOf(wanted)} limit 1),
  ${named === undefined ? "current_setting('search_path')" : `quote_ident('${named}')`}), true)`
  return `set transaction isolation level read committed;\n${createTablesSql(tables, [enterSchema])}`
}
