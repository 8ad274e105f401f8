import type { ModuleTables } from '../../sql/index.ts'
import { MYSQL_LOCK_TABLES } from './mysql/mysql-rows.ts'
import { RECORD_TABLE } from './mysql/record-table.ts'
import { POSTGRES_LOCK_TABLES } from './postgres/lock-tables.ts'

export const LOCK_TABLES: ModuleTables = {
  postgres: POSTGRES_LOCK_TABLES,
  mysql: [...MYSQL_LOCK_TABLES, RECORD_TABLE],
}
