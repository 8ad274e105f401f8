export { connect } from './connect.ts'
export type { Held } from './database.ts'
export { type TransactionErrorCode, TX_ERRORS, TxAborted, TxOutcomeUnknown } from './errors.ts'
export type { DatabaseHandle, KyselyInstance, MysqlPool, PostgresPool, SessionOf } from './handle.ts'
export {
  commitUnknown,
  databasesLeftOut,
  endCalledPart,
  forgetDatabase,
  forgetSteps,
  heldBy,
  type InDoubt,
  listInDoubt,
  markRepaired,
  rollBackUnknown,
} from './in-doubt.ts'
export type { Transaction } from './open-transaction.ts'
export type { KeysOptions, RunOptions, TransactionsOptions } from './options.ts'
export type { EventTopic } from './outbox.ts'
export { PARTICIPANT_METHODS } from './services/definition.ts'
export type { ParticipantMethods, ParticipantOf } from './services/participant.ts'
export type { Participant } from './services/protocol.ts'
export type { ParticipatingService } from './services/remote-service.ts'
export { openSqlite, type SqliteClient, type SqliteDatabase } from './sqlite/sqlite-file.ts'
export { currentStep, type StepCall } from './steps/running-step.ts'
export type { Step, StepFunctions } from './steps/step.ts'
export { stepHandler } from './steps/step-handler.ts'
export { STUCK_CHANNEL, type StuckStep } from './steps/steps.ts'
export type { Transactions } from './transactions.ts'
