// The helpers for SQL databases that need no driver. A client is exported by the `index.ts` of its directory.

export { AbandonedStatements, LIST_TIMEOUT_MS, listRunningStatements } from './abandoned-statements.ts'
/** @internal */
export { loadPostgresJs } from './drivers.ts'
export {
  idleLimitMs,
  MYSQL_RESTORE_IDLE_LIMIT,
  mysqlIdleLimit,
  mysqlIdleSeconds,
  OWN_IDLE_MS,
  postgresIdleLimit,
  postgresSetIdleLimit,
  showAndSetIdleLimit,
  withMysqlIdleLimit,
} from './idle-limit.ts'
export { openMssql } from './mssql.ts'
export type { MysqlEngine } from './mysql/engine.ts'
export { mysqlDiskFindings, mysqlFindings, mysqlReplicationFindings } from './mysql/findings.ts'
export { ignoresReadOnly, mysqlGrants, mysqlPrivilegesIn } from './mysql/grants.ts'
export {
  MYSQL_FAILS_IF_READ_ONLY,
  MYSQL_IS_READ_ONLY,
  MYSQL_MAY_WRITE,
  MYSQL_OR_IS_REPLAYED,
} from './mysql/read-only.ts'
export { mysqlRows, mysqlStatement, mysqlTableOf } from './mysql/statements.ts'
export { OwnedSockets } from './owned-sockets.ts'
export { postgresFindings } from './postgres/findings.ts'
export {
  POSTGRES_BY_INDEX,
  POSTGRES_MAY_SET_CONFIG,
  POSTGRES_NOT_ON_STANDBY,
  POSTGRES_ON_DISK,
  POSTGRES_SET_BY_INDEX,
} from './postgres/fragments.ts'
export { postgresLiteral, postgresStatement } from './postgres/literals.ts'
export type { PostgresClient } from './postgres/postgres.ts'
export {
  classifySqlError,
  isConnectionLimit,
  isDeniedObject,
  isMysqlNowait,
  isPgDuplicateObject,
  isPgQueryTimeout,
  isSocketError,
  isSqlRefusal,
  isUnionMismatch,
  mayBeStaleStatement,
  mysqlReadOnlyError,
  needsPgAutocommit,
  retryConflicts,
  type SqlErrorKind,
  sqlErrorFromCode,
  withMysqlMessage,
} from './sql-errors.ts'
