export {
  type OutboxDatabase,
  type OutboxState,
  openOutboxDatabase,
  readOutbox,
  retryEvents,
} from './outboxes.ts'
export { LOST_BRANCH_ADVICE, recover, resolveManually, resolveTransaction } from './resolve.ts'
export { describeTransaction, stateOf, transactionRow, waitsForSteps } from './states.ts'
export {
  BUSY_MS,
  checkFile,
  checkLogFile,
  checkLogTables,
  checkLogUrl,
  type DatabaseTarget,
  hasTable,
  isReplicatedLog,
  openDatabase,
  openDatabases,
  parseDatabases,
  parseDatabaseTarget,
  type Targets,
} from './targets.ts'
