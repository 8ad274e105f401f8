import type { DatabaseGroup as Group } from './run/database-group.ts'
import type { Transactions } from './transactions.ts'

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
export { classify } from './resource/proxy/transaction-control.ts'
export type { TableDatabase } from './resource/resource-manager.ts'
export { type SharedPool, sharePool } from './resource/shared-pool.ts'
export { DATABASE_GROUP } from './run/database-group.ts'
export type { OpenTransaction } from './run/open-transaction.ts'

export type DatabaseGroup = Group<Transactions>
