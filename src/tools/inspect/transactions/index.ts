export {
  type OutboxDatabase,
  type OutboxState,
  type OutboxTarget,
  openOutboxDatabase,
  parseOutbox,
  readOutbox,
  retryEvents,
} from './outboxes.ts'
export { LOST_BRANCH_ADVICE, recover, resolveManually, resolveTransaction } from './resolve.ts'
export { describeTransaction, stateOf, transactionRow, waitsForSteps } from './states.ts'
export {
  checkLogFile,
  checkLogUrl,
  hasTable,
  isReplicatedLog,
  openDatabases,
  parseDatabases,
  type Targets,
} from './targets.ts'
