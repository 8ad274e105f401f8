// The definitions of fenbu's tables, their creation and the database's clock. This file loads no adapter of an ORM.

export { MYSQL_IS_READ_ONLY } from '../engines/index.ts'
export { CLOCK_MS, MYSQL_NOW_US, NOW_MS, STATEMENT_MS, STATEMENT_US } from './clock.ts'
export { warningOfWait } from './lock-wait.ts'
export { lacksPrivilege, rethrowXaRecoverError } from './privileges.ts'
export { PRIVILEGES, type Privilege } from './tables/catalog.ts'
export { DDL, LOCK_WAIT_S, MYSQL_LOCK_SETTINGS } from './tables/ddl.ts'
export {
  type AddedIndex,
  checkSchemaName,
  indexed,
  inEachDialect,
  type ModuleTables,
  missingTable,
  SCHEMA_NAME,
  schemaParameterOf,
  type TableDefinition,
} from './tables/definitions.ts'
export { Migration, type SessionSource } from './tables/migration.ts'
export { ensureMysqlTables } from './tables/mysql-creation.ts'
export {
  createOnce,
  createSchema,
  createSchemaSql,
  createTablesSql,
  creating,
  creationLock,
  findOrCreateTables,
} from './tables/postgres-creation.ts'
