// The tables of this module, as `fenbu schema` prints and creates them.

import { BARRIER_TABLE, definitionOf, REQUEST_TABLE } from '../../inbox/internal.ts'
import { outboxTables } from '../../outbox/internal.ts'
import type { SqlDialect } from '../../platform/engines/index.ts'
import type { ModuleTables, TableDefinition } from '../../sql/index.ts'
import { inEachDialect } from '../../sql/index.ts'
import { TABLE_SQL } from '../../sql/internal.ts'
import { LOG_TABLES as MYSQL_LOG } from '../log/mysql/tables.ts'
import { LOG_TABLES as POSTGRES_LOG } from '../log/postgres/statements.ts'
import { LOG_TABLES as SQLITE_LOG } from '../log/sqlite/decision-log.ts'
import { IDENTITY_TABLE as SQLITE_LOG_IDENTITY } from '../log/sqlite/identity.ts'
import { BRANCH_TABLE } from '../remote/remote-branches.ts'
import { KEY_TABLE } from '../run/idempotency-keys.ts'
import { MARKER_TABLE as MYSQL_MARKERS } from './mysql/commit-markers.ts'
import { IDENTITY_TABLE as MYSQL_IDENTITY } from './mysql/dialect.ts'
import { MARKER_TABLE as POSTGRES_MARKERS } from './postgres/commit-markers.ts'
import { MARKER_TABLE as SQLITE_MARKERS } from './sqlite/commit-markers.ts'
import { IDENTITY_TABLE as SQLITE_IDENTITY } from './sqlite/dialect.ts'
import { PREPARED } from './sqlite/schema.ts'

const XA_TABLES: Readonly<Record<SqlDialect, readonly TableDefinition[]>> = {
  postgres: [POSTGRES_MARKERS],
  mysql: [MYSQL_MARKERS, MYSQL_IDENTITY],
  sqlite: [SQLITE_MARKERS, SQLITE_IDENTITY, { name: 'fenbu_prepared', create: [PREPARED] }],
}

/** The tables of a database that is passed to `connect`. */
export const TRANSACTION_TABLES: ModuleTables = inEachDialect((dialect) => [
  ...XA_TABLES[dialect],
  ...outboxTables(dialect),
  ...[BARRIER_TABLE, REQUEST_TABLE, KEY_TABLE, BRANCH_TABLE].map((table) =>
    definitionOf(table, TABLE_SQL[dialect]),
  ),
])

export const LOG_TABLES: ModuleTables = {
  postgres: POSTGRES_LOG,
  mysql: MYSQL_LOG,
  sqlite: [...SQLITE_LOG, SQLITE_LOG_IDENTITY],
}
