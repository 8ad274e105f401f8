export {
  type IdempotentContext,
  type Inbox,
  type InboxDelivery,
  type InboxOptions,
  type KeyedRequest,
  openInbox,
  stepHandler,
} from '../inbox/index.ts'
export {
  type EventTopic,
  type KafkaMessage,
  type KafkaProducer,
  type KafkaTopicOptions,
  kafkaBatchProducer,
  kafkaTopic,
  type Outbox,
  type OutboxDestination,
  type OutboxEvent,
  type OutboxOptions,
  openOutbox,
  type PublishOptions,
} from '../outbox/index.ts'
export { isFenbuError } from '../platform/base/index.ts'
export type { StepCall } from '../platform/step/index.ts'
export type { TransactionOf } from '../sql/clients/internal.ts'
export { declarePoolSize, type TransactionErrorCode } from '../sql/internal.ts'
export { connect } from './connect.ts'
export { type InDoubt, listInDoubt, type StepInput } from './coordinator/in-doubt.ts'
export { TxAborted, TxOutcomeUnknown } from './errors.ts'
export type { KeysOptions, RunOptions, TransactionsOptions } from './options.ts'
export { declarePoolReserve } from './pool-reserve.ts'
export { PARTICIPANT_METHODS } from './remote/definition.ts'
export type { ParticipantMethods, ParticipantOf } from './remote/participant.ts'
export type { Participant } from './remote/protocol.ts'
export type { ParticipatingService } from './remote/remote-service.ts'
export type {
  DatabaseHandle,
  KyselyInstance,
  MysqlPool,
  OrmClient,
  PostgresPool,
  SessionOf,
} from './resource/handle.ts'
export { openSqlite, type SqliteClient, type SqliteDatabase } from './resource/sqlite/sqlite-file.ts'
export { outsideTransaction } from './run/propagation.ts'
export type { Transaction } from './run/transaction.ts'
export { currentStep } from './saga/current-step.ts'
export type { Step, StepFunctions } from './saga/step.ts'
export { STUCK_CHANNEL, type StuckStep } from './saga/steps.ts'
export type { Transactions } from './transactions.ts'
