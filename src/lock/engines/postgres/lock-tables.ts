import type { PostgresEngine } from '../../../sql/connection/postgres/index.ts'
import type { TableDefinition } from '../../../sql/index.ts'
import { findOrCreateTables } from '../../../sql/index.ts'
import { lockError } from '../../core/index.ts'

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

export const POSTGRES_LOCK_TABLES: readonly TableDefinition[] = TABLES.map((table) => ({
  ...table,
  isOnePerDatabase: true,
}))

/**
 * Returns the quoted schema of the database's lock tables, and creates them if there are none. `named` restricts the search to
 * one schema. Fails with `LOCK_TABLE_UNUSABLE`, also if the role lacks one of the `privileges`.
 */
export async function lockSchemaOf(
  engine: PostgresEngine,
  named?: string,
  createsTables = true,
  privileges: readonly string[] = ['select', 'insert', 'update', 'delete'],
): Promise<string> {
  const found = await findOrCreateTables(engine, {
    module: 'lock',
    tables: TABLES,
    named,
    createsTables,
    privileges,
  })
  if (found.length > 1)
    throw lockError(
      'LOCK_TABLE_UNUSABLE',
      `${engine.url} has lock tables in the schemas ${found.map(({ schema }) => schema).join(', ')}, whose users do not exclude each other; ` +
        'if they are one deployment, stop it and merge them as docs/reference/lock.md describes; if they are separate, name the schema: ' +
        '?fenbu_schema=NAME in the URL',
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
