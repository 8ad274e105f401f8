export { isFenbuError } from '../platform/base/index.ts'
export type { StepCall } from '../platform/step/index.ts'
export type { TransactionOf } from '../sql/clients/internal.ts'
export { declarePoolSize, type TransactionErrorCode } from '../sql/internal.ts'
export { connect } from './connect.ts'
export { type InDoubt, listInDoubt, type StepInput } from './coordinator/in-doubt.ts'
export { TxAborted, TxOutcomeUnknown } from './errors.ts'
export { type Inbox, type InboxDelivery, type InboxOptions, openInbox } from './local/inbox.ts'
export type { KeyedRequest } from './local/keyed-requests.ts'
export { type Outbox, type OutboxEvent, type OutboxOptions, openOutbox } from './local/outbox.ts'
export type { KeysOptions, RunOptions, TransactionsOptions } from './options.ts'
export type { PublishOptions } from './outbox/event-check.ts'
export type { EventTopic } from './outbox/event-topic.ts'
export { kafkaBatchProducer } from './outbox/kafka/batch-producer.ts'
export type { KafkaMessage, KafkaProducer } from './outbox/kafka/kafka-producer.ts'
export { type KafkaTopicOptions, kafkaTopic } from './outbox/kafka/kafka-topic.ts'
export type { OutboxDestination } from './outbox/queue-topic.ts'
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
export type { IdempotentContext } from './saga/delivery.ts'
export type { Step, StepFunctions } from './saga/step.ts'
export { stepHandler } from './saga/step-handler.ts'
export { STUCK_CHANNEL, type StuckStep } from './saga/steps.ts'
export type { Transactions } from './transactions.ts'
