export { type WaitingEvent, WaitingEvents } from './outbox/waiting-events.ts'
export { databaseOf } from './resource/databases.ts'
export { INBOX_TABLES, LOG_TABLES, OUTBOX_TABLES, TRANSACTION_TABLES } from './resource/definitions.ts'
