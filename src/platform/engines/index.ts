export {
  type CoordinationClient,
  type CoordinationClientOptions,
  completeCoordinationUrl,
  operations as coordinationOperations,
} from '../../coordination/client/index.ts'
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
export { type AccessTarget, accessProblemOf, findAccessProblem } from './access-problem.ts'
export type { BrokerEngine } from './broker.ts'
export { type ConsulEngine, openConsul } from './consul/consul.ts'
export { isCatalogHidden } from './consul/findings.ts'
export { type Diagnosis, examine, isExaminable } from './diagnosis.ts'
export type { Engine, EngineCallOptions, EngineHealth, EngineRole } from './engine.ts'
export { engineUrl } from './engine-url.ts'
export { ENGINE_ERRORS, type EngineErrorCode, engineError } from './errors.ts'
export { type EtcdEngine, openEtcd } from './etcd/etcd.ts'
export { type EtcdRange, etcdKey, etcdKeysBelow, etcdNameBelow } from './etcd/keys.ts'
export { type EurekaEngine, openEureka } from './eureka.ts'
export { type Finding, whyUnfit } from './finding.ts'
export { parseHosts } from './hosts.ts'
export { openMssql } from './mssql.ts'
export { mysqlDiskFindings, mysqlFindings } from './mysql/findings.ts'
export { mysqlSetup, openMysqlPool } from './mysql/mysql.ts'
export { mysqlRows, mysqlStatement } from './mysql/statements.ts'
export { openTimedMysqlPool } from './mysql/timed-pool.ts'
export { openCoordinationEngine, openMqEngine } from './open-engine.ts'
export { postgresFindings } from './postgres/findings.ts'
export { postgresLiteral, postgresStatement } from './postgres/literals.ts'
export { openInterruptiblePostgresPool, openPostgresPool, openTimedPostgresPool } from './postgres/pool.ts'
export {
  loadPostgresParsers,
  openPostgres,
  POSTGRES_ON_DISK,
  type PostgresClient,
  type PostgresEngine,
} from './postgres/postgres.ts'
export type { RedisClient } from './redis/client.ts'
export { onAnyShard } from './redis/cluster.ts'
export { checkRedisClient } from './redis/connection.ts'
export { redisSetting } from './redis/findings.ts'
export { openRedis, openRedisDatabase, type RedisEngine } from './redis/redis.ts'
export { allowWhenFull, type RedisScript, redisScript, slotScript } from './redis/scripts.ts'
export { isSecureRedis, sharedRedisTls } from './redis/shared-tls.ts'
export { canServeAs, type Scheme, schemeOf } from './schemes.ts'
export {
  classifySqlError,
  isMysqlNowait,
  isPgDuplicateObject,
  isPgQueryTimeout,
  isSocketError,
  isSqlRefusal,
  isUnionMismatch,
  mayBeStaleStatement,
  needsPgAutocommit,
  type SqlErrorKind,
  sqlErrorFromCode,
} from './sql-errors.ts'
export { sqliteObstacles } from './sqlite/findings.ts'
export {
  type SqliteConnection,
  type SqliteDriver,
  type SqliteResult,
  sqliteOf,
  sqlitePathOf,
} from './sqlite/sqlite.ts'
export { type ModuleTables, missingTable, type SqlDialect, type TableDefinition } from './tables.ts'
export { TimeLimitError } from './time-limit.ts'
export type { ZooKeeperEngine } from './zookeeper/zookeeper.ts'
