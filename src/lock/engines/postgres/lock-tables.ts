import { type ModuleTables, missingTable, type TableDefinition } from '../../../platform/engines/index.ts'
import type { PostgresEngine } from '../../../platform/engines/postgres/index.ts'
import { lockError } from '../../core/index.ts'

/** The form of a schema name that the application may give. */
export const SCHEMA_NAME: RegExp = /^[\p{L}\p{N}_-]{1,63}$/u

const TABLES: readonly TableDefinition[] = [
  {
    name: 'fenbu_lock',
    create: [
      `create table if not exists fenbu_lock (
  queue text primary key,
  token bigint not null,
  places jsonb not null,
  used_at timestamptz not null
)`,
    ],
  },
  {
    name: 'fenbu_lock_record',
    create: [
      `create table if not exists fenbu_lock_record (
  key text primary key,
  text text not null,
  version bigint not null
)`,
    ],
  },
  {
    name: 'fenbu_lock_domain',
    create: [
      'create table if not exists fenbu_lock_domain (domain text primary key)',
      'insert into fenbu_lock_domain select gen_random_uuid() where not exists (select from fenbu_lock_domain)',
    ],
  },
]

export const LOCK_TABLES: ModuleTables = {
  postgres: TABLES.map((table) => ({ ...table, isOnePerDatabase: true })),
}

interface Tables {
  /** Quoted where SQL needs it, as is `role`. */
  readonly schema: string
  readonly role: string
  /** `true` or `false`, as is `usable`. */
  readonly complete: string
  readonly usable: string
}

/**
 * Returns the quoted schema of the database's lock tables, and creates them if there are none. They are looked up in the
 * catalog, because roles with different `search_path`s would each find tables of their own, and not exclude each other. Existing
 * tables are used where they are: a process of an earlier version may hold locks in them. `named` restricts the search to
 * one schema. Fails with `LOCK_TABLE_UNUSABLE`, also if the role lacks one of the `privileges`.
 */
export async function lockSchemaOf(
  engine: PostgresEngine,
  named?: string,
  createsTables = true,
  privileges: readonly string[] = ['select', 'insert', 'update', 'delete'],
): Promise<string> {
  const candidates = candidatesOf(named)
  const find = (): Promise<readonly Tables[]> => engine.query<Tables>(findStatement(candidates, privileges))
  let found = await find()
  // A role that may not create tables can still use those that exist.
  if (areMissing(found)) {
    if (!createsTables) throw missingTable('fenbu_lock', 'lock')
    // This also fails if another role has just created them, in a schema that this one may not use.
    const [creation] = await Promise.allSettled([engine.query(createStatement(candidates, named))])
    found = await find()
    if (creation.status === 'rejected' && areMissing(found)) throw creation.reason
  }
  if (found.length > 1)
    throw lockError(
      'LOCK_TABLE_UNUSABLE',
      `${engine.url} has lock tables in the schemas ${found.map(({ schema }) => schema).join(', ')}, whose users do not exclude each other; ` +
        'if they are one deployment, stop it and merge them as the lock guide describes; if they are separate, name the schema: ' +
        '?fenbu_schema=NAME in the URL, or { postgres: client, schema }',
    )
  const { schema, role, usable } = found[0]!
  if (usable !== 'true')
    throw lockError(
      'LOCK_TABLE_UNUSABLE',
      `${engine.url}: the role ${role} may not use the lock tables in the schema ${schema}; as their owner run ` +
        `"grant usage on schema ${schema} to ${role}; grant ${privileges.join(', ')} on ` +
        `${schema}.fenbu_lock, ${schema}.fenbu_lock_record, ${schema}.fenbu_lock_domain to ${role}"`,
    )
  return schema
}

function areMissing([first, second]: readonly Tables[]): boolean {
  return second === undefined && first?.complete !== 'true'
}

/** The `from` and `where` clauses that list the lock tables. Every role may read the catalog. */
function candidatesOf(named: string | undefined): string {
  return `from pg_class locks join pg_namespace on pg_namespace.oid = locks.relnamespace
left join pg_class domains on domains.relnamespace = locks.relnamespace and domains.relname = 'fenbu_lock_domain'
where locks.relname = 'fenbu_lock' and locks.relkind in ('r', 'p') and locks.relpersistence <> 't'
${named === undefined ? '' : `and nspname = '${named}'`}`
}

function findStatement(candidates: string, needed: readonly string[]): string {
  const privileges = needed.map((each) => `has_table_privilege(locks.oid, '${each}')`)
  return `select quote_ident(nspname) as schema, quote_ident(current_user) as role, (domains.oid is not null)::text as complete,
(has_schema_privilege(locks.relnamespace, 'usage') and has_table_privilege(domains.oid, 'select')
  and ${privileges.join(' and ')})::text as usable
${candidates} order by nspname`
}

/**
 * One implicit transaction, so that an error leaves none open. It searches again under the advisory lock, which needs read
 * committed to see the tables of a concurrent creator. New tables go to the current schema, where earlier versions put them.
 */
function createStatement(candidates: string, named: string | undefined): string {
  return `set transaction isolation level read committed;
select pg_advisory_xact_lock(hashtext('fenbu_lock'));
select set_config('search_path', coalesce(
  (select quote_ident(nspname) ${candidates} limit 1),
  ${named === undefined ? "current_setting('search_path')" : `quote_ident('${named}')`}), true);
${TABLES.flatMap(({ create }) => create).join(';\n')}`
}
