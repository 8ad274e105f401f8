// The parts that the engines share, and helpers that need no client. A client is exported by the `index.ts` of its directory.

export {
  checkClientTls,
  keepAlive,
  nodeClock,
  nodeRandom,
  nodeTaskWorld,
  nodeTimers,
  nodeUnrefTimers,
  peerTimers,
  reasonOf,
  type TlsOptions,
  tlsFaultOf,
} from '../host/index.ts'
export { AbandonedStatements, LIST_TIMEOUT_MS, listRunningStatements } from './abandoned-statements.ts'
export { accessProblemOf, gaveNoAnswer, loginRefusalOf } from './access-problem.ts'
export { httpAccessReason, recordedAccessReason, withAccessReason } from './access-reason.ts'
/** @internal */
export { loadPostgresJs } from './driver.ts'
export type { Engine, EngineCallOptions, EngineHealth, EngineRole, SqlDialect } from './engine.ts'
export { engineUrl } from './engine-url.ts'
export { ENGINE_ERRORS, type EngineErrorCode, engineError } from './errors.ts'
export { parseEtcdUrl } from './etcd/url.ts'
export { type Finding, whyUnfit } from './finding.ts'
export { parseHosts } from './hosts.ts'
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
export { checkRedisClient, type RedisClient } from './redis/client.ts'
export {
  canServeAs,
  isMysql,
  isNacos,
  isPostgres,
  isSecureRedis,
  isUnencryptedScheme,
  notRunning,
  type Scheme,
  schemeOf,
} from './schemes.ts'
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
export { noAnswerWithin, TimeLimitError, withinTime } from './time-limit.ts'
export { addressesOf } from './url-addresses.ts'
