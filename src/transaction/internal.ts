export { UNLOCKED as MYSQL_UNLOCKED } from '../platform/sql/dialects/mysql.ts'
export { KEY_BYTES_MAX } from '../platform/sql/dialects/table-sql.ts'
export { isConflict, txError } from '../platform/sql/errors.ts'
export { HandlerBypassWarning, isInHandlerOf } from '../platform/sql/local/bypass-warning.ts'
export { HandlerTransactions } from '../platform/sql/local/handler-transactions.ts'
export {
  LOCAL_OPTIONS,
  LocalDatabase,
  type LocalOptions,
  reaching,
} from '../platform/sql/local/local-database.ts'
export { checkReadsEvents } from '../platform/sql/local/read-check.ts'
export { PollDelay } from '../platform/sql/poll-delay.ts'
export { type Context, currentContext, inContext } from '../platform/sql/pool/context.ts'
export { type SharedPool, sharePool } from '../platform/sql/pool/shared-pool.ts'
export { closeTask, RUN_TIMEOUT_MS } from '../platform/sql/tasks.ts'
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
export { ensureTable } from './resource/operations.ts'
export type { TableDatabase } from './resource/resource-manager.ts'
export { runStep } from './saga/running-step.ts'
