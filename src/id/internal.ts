import { RECORD_TABLE } from '../lock/engines/mysql/index.ts'
import { LOCK_TABLES } from '../lock/internal.ts'
import type { ModuleTables } from '../sql/index.ts'
import { TABLE as SQLITE } from './stores/sqlite.ts'

/** On PostgreSQL, ids are allocated through the lock tables. */
export const ID_TABLES: ModuleTables = {
  ...LOCK_TABLES,
  mysql: [RECORD_TABLE],
  sqlite: [{ name: 'fenbu_id', create: [SQLITE] }],
}
