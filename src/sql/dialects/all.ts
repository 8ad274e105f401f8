import type { SqlDialect } from '../../platform/engines/index.ts'
import { mysqlTables } from './mysql.ts'
import { postgresTables } from './postgres.ts'
import { sqliteTables } from './sqlite.ts'
import type { TableSql } from './table-sql.ts'

export const TABLE_SQL: Readonly<Record<SqlDialect, TableSql>> = {
  postgres: postgresTables,
  mysql: mysqlTables,
  sqlite: sqliteTables,
}
