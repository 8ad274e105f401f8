export { isConflict, txError } from './errors.ts'
export { HandlerTransactions } from './local/handler-transactions.ts'
export { LOCAL_OPTIONS, LocalDatabase, type LocalOptions, reaching } from './local/local-database.ts'
export { checkReadsEvents } from './local/read-check.ts'
export { PollDelay } from './outbox/poll-delay.ts'
export { type WaitingEvent, WaitingEvents } from './outbox/waiting-events.ts'
export { databaseOf } from './resource/databases.ts'
export {
  INBOX_TABLES,
  indexed,
  inEachDialect,
  LOG_TABLES,
  OUTBOX_TABLES,
  TABLE_SQL,
  TRANSACTION_TABLES,
} from './resource/definitions.ts'
export { UNLOCKED as MYSQL_UNLOCKED } from './resource/mysql/tables.ts'
export { ensureTable } from './resource/operations.ts'
export type { TableDatabase } from './resource/resource-manager.ts'
export { type SharedPool, sharePool } from './resource/shared-pool.ts'
export { KEY_BYTES_MAX } from './resource/tables.ts'
export { HandlerBypassWarning, isInHandlerOf } from './run/bypass-warning.ts'
export { type Context, currentContext, inContext } from './run/context.ts'
export { runStep } from './saga/running-step.ts'
export { closeTask, RUN_TIMEOUT_MS } from './tasks.ts'
