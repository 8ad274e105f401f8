// The definitions of fenbu's tables, their creation and the database's clock. This file loads no adapter of an ORM.

export { CLOCK_MS, MYSQL_NOW_US, NOW_MS, STATEMENT_MS, STATEMENT_US } from './clock.ts'
export { MYSQL_IS_READ_ONLY } from './connection/index.ts'
export { warningOfWait } from './lock-wait.ts'
export { PRIVILEGES, type Privilege } from './schema/catalog.ts'
export { DDL, LOCK_WAIT_S, MYSQL_LOCK_SETTINGS } from './schema/ddl.ts'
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
} from './schema/definitions.ts'
export { Migration, type SessionSource } from './schema/migration.ts'
export { ensureMysqlTables } from './schema/mysql-creation.ts'
export {
  createOnce,
  createSchema,
  createSchemaSql,
  createTablesSql,
  creating,
  creationLock,
  findOrCreateTables,
} from './schema/postgres-creation.ts'
export { lacksPrivilege, rethrowXaRecoverError } from './schema/privileges.ts'
