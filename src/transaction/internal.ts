export { connectForRecovery } from './connect.ts'
export {
  commitUnknown,
  databasesLeftOut,
  endRemoteBranch,
  forgetDatabase,
  forgetSteps,
  heldBy,
  listInDoubt,
  markRepaired,
  rollBackUnknown,
} from './coordinator/in-doubt.ts'
export { openNamedInbox } from './local/inbox.ts'
export { openNamedOutbox } from './local/outbox.ts'
export { parseDestination } from './outbox/destination.ts'
export { type WaitingEvent, WaitingEvents } from './outbox/waiting-events.ts'
export { databaseOf } from './resource/databases.ts'
export { INBOX_TABLES, LOG_TABLES, OUTBOX_TABLES, TRANSACTION_TABLES } from './resource/definitions.ts'
