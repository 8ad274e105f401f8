import { LOCK_TABLES } from '../lock/internal.ts'
import type { ModuleTables } from '../platform/sql/index.ts'
import { TABLE as MYSQL } from './stores/mysql.ts'
import { TABLE as SQLITE } from './stores/sqlite.ts'

/** On PostgreSQL, ids are allocated through the lock tables. */
export const ID_TABLES: ModuleTables = {
  ...LOCK_TABLES,
  mysql: [{ name: 'fenbu_id', create: [MYSQL] }],
  sqlite: [{ name: 'fenbu_id', create: [SQLITE] }],
}
