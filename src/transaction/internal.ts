export { txError } from './errors.ts'
export { type WaitingEvent, WaitingEvents } from './outbox/waiting-events.ts'
export { databaseOf } from './resource/databases.ts'
export {
  INBOX_TABLES,
  LOG_TABLES,
  OUTBOX_TABLES,
  TABLE_SQL,
  TRANSACTION_TABLES,
} from './resource/definitions.ts'
export type { TableDatabase } from './resource/resource-manager.ts'
export { type SharedPool, sharePool } from './resource/shared-pool.ts'
