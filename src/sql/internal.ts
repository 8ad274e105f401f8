// Statements and local transactions on the application's own client.

export { TABLE_SQL } from './dialects/all.ts'
export {
  BY_KEY,
  mysqlTables,
  removeBatch,
  removeByKeys,
  UNLOCKED,
} from './dialects/mysql.ts'
export { COMMIT, inOwnTransaction, onPrimary } from './dialects/mysql-queries.ts'
export { postgresTables } from './dialects/postgres.ts'
export {
  ENDED,
  queryAfter,
  queryByIndex,
  readCommitted,
  selectJson,
} from './dialects/postgres-queries.ts'
export { sqliteTables } from './dialects/sqlite.ts'
export {
  KEY_BYTES_MAX,
  type Statement,
  type TableSql,
} from './dialects/table-sql.ts'
export {
  isConflict,
  isSerializationFailure,
  RELEASED,
  type TransactionErrorCode,
  TX_ERRORS,
  txError,
} from './errors.ts'
export { BranchGuard } from './guards/branch-guard.ts'
export type { Revocation } from './guards/statement-guard.ts'
export { ISOLATION_LEVELS, isSingleDml } from './guards/transaction-control.ts'
export { AbandonedAttempts } from './local/abandoned-attempts.ts'
export { noteOtherDatabases } from './local/branch-databases.ts'
export {
  BypassCheck,
  type CheckedClient,
  holderOf,
  isInHandlerOf,
  isOutsideTransaction,
} from './local/bypass-check.ts'
export { HandlerTransactions } from './local/handler-transactions.ts'
export { checkNotHeld } from './local/held-file.ts'
export { LOCAL_OPTIONS, LocalDatabase, type LocalOptions } from './local/local-database.ts'
export { withAdvice } from './local/local-queries.ts'
export { reaching } from './local/reaching.ts'
export { checkReadsEvents } from './local/read-check.ts'
export { AbandonedCommits } from './pool/abandoned-commits.ts'
export { ApplicationPool } from './pool/application-pool.ts'
export { type Context, currentContext, inContext, NO_CONTEXT } from './pool/context.ts'
export { ConnectionHolder, type Permit, PoolAdmission } from './pool/core/index.ts'
export { declarePoolSize, recordReserve, useDeclaredReserve } from './pool/declarations.ts'
export { admitted, isNested, TransactionHolder, type WorkLimits, waitingHolder } from './pool/holders.ts'
export { type PoolSettings, poolSettingsOf, sharesPool } from './pool/pool-settings.ts'
export { type SharedPool, sharePool, withinShare } from './pool/shared-pool.ts'
export { migrateCommand } from './schema/definitions.ts'
export { checkTables, ensureTables, findTable } from './schema/ensure-tables.ts'
export {
  checkNoRowsLeftBehind,
  checkSchemaOption,
  IS_DEDICATED,
  IS_READABLE,
  rowsLeftBehind,
  type StoringModule,
} from './schema/schemas.ts'
export { createSweep } from './schema/sweep.ts'
export { locateTables, tableIn } from './schema/table-names.ts'
export type { LocalSession, OnRows, Session } from './session.ts'
export { stuckWorkTask } from './stuck-work-logger.ts'
export { type SessionDialect, type TableDatabase, withSession } from './table-database.ts'
export { CLOSE_GRACE_MS, closeTask, IN_PROBLEM_LIST, PollDelay, RUN_TIMEOUT_MS } from './tasks.ts'
export { AHEAD_MS_MAX, dueRangesSql, dueSql, isDue, workLeaseMsOf } from './work-lease.ts'
export { NODE_WORLD, type TransactionWorld } from './world.ts'
export { WritableCheck } from './writable-check.ts'
