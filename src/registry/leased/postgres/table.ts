import { engineError } from '../../../platform/engines/index.ts'
import { POSTGRES_NOT_ON_STANDBY } from '../../../sql/connection/index.ts'
import type { PostgresEngine } from '../../../sql/connection/postgres/index.ts'
import {
  checkSchemaName,
  findOrCreateTables,
  schemaParameterOf,
  type TableDefinition,
} from '../../../sql/index.ts'
import { registryError } from '../../errors.ts'

/**
 * Version 1 of the table: one row for each instance. `service` and `id` are encoded by `encodeName`, and `record` is an
 * instance record, which has a version of its own. `digest` is the first 64 bits of the record's SHA-256.
 *
 * A renewal changes only `expires_at`. That column has no index and the pages have free space, so a renewal is a heap-only
 * update, which leaves nothing for vacuum.
 */
export const TABLE: TableDefinition = {
  name: 'fenbu_registry',
  isOnePerDatabase: true,
  create: [
    `create table if not exists fenbu_registry (
  root text not null,
  service text not null,
  id text not null,
  record bytea not null,
  digest bigint not null,
  expires_at timestamptz not null,
  primary key (root, service, id)
) with (fillfactor = 50)`,
  ],
}

/** The schema that a URL names with `fenbu_schema`. Throws `OPTION_INVALID`. */
export function namedSchemaOf(url: string): string | undefined {
  return checkSchemaName('registry', schemaParameterOf(url))
}

/** Returns the qualified name of the database's registry table, and creates the table if there is none. */
export async function registryTableOf(
  engine: PostgresEngine,
  named: string | undefined,
  createsTables: boolean,
): Promise<string> {
  // A standby may lack a table that the primary has.
  await engine.query(`select ${POSTGRES_NOT_ON_STANDBY}`)
  const wanted = { module: 'registry', tables: [TABLE], named, createsTables, privileges: ['select'] }
  const [found, ...others] = await findOrCreateTables(engine, wanted)
  if (found === undefined)
    throw engineError('ENGINE_UNREACHABLE', `${engine.url} lost ${TABLE.name} right after it was created`)

  const { schema, role, usable } = found
  if (others.length > 0)
    throw registryError(
      'REGISTRY_REFUSED',
      `${engine.url} has a table ${TABLE.name} in the schemas ${[found, ...others].map((each) => each.schema).join(', ')}, ` +
        'whose users do not see each other; name the schema with ?fenbu_schema=NAME in the URL',
    )
  if (usable !== 'true')
    throw registryError(
      'REGISTRY_REFUSED',
      `${engine.url}: the role ${role} may not read ${schema}.${TABLE.name}; as its owner run ` +
        `"grant usage on schema ${schema} to ${role}; grant select, insert, update, delete on ${schema}.${TABLE.name} to ${role}"`,
    )
  return `${schema}.${TABLE.name}`
}
