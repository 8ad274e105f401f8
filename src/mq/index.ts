export { FenbuError, isFenbuError, type Outcome } from '../platform/base/index.ts'
export {
  type FieldTable,
  type FieldValue,
  type MessageProperties,
  MQ_ERRORS,
  type MqErrorCode,
} from '../protocols/amqp/index.ts'
export type { ConsumerStatus, MqClient, MqClientStatus, WaitOptions } from './client.ts'
export type { Consumer } from './client-core.ts'
export { connect } from './connect.ts'
export type { Channel, ChannelHandlers, PublishTo } from './connection/channel.ts'
export type { ReceivedMessage } from './connection/content.ts'
export type { BatchHandler, BatchOptions } from './consuming/batcher.ts'
export type { MessageContext } from './consuming/delivery.ts'
export type { DeadLetter, DeadLetterFilter, DeadLetterMethods } from './dead-letters.ts'
export { MQ_CLIENT_ERRORS, type MqClientErrorCode } from './errors.ts'
export { nonRetryable, retryAfter } from './failures/retry-errors.ts'
export { jsonCodec, type MessageCodec } from './messages/codec.ts'
export type { KeyAndDelayOptions } from './messages/key-and-delay.ts'
export type { ConsumeOptions, ConsumerSize, MessageOptions, SendOptions } from './messages/message-options.ts'
export { MQ_CLIENT_DEFAULTS, type MqClientOptions } from './options.ts'
export type { MessageHandler, Queue, QueueOptions } from './queue.ts'
export type { SubscribeOptions, Topic, TopicOptions } from './topic.ts'
export type { Definitions, DefinitionsOptions } from './topology/definitions.ts'
export type { ExchangeType, QueueBinding } from './topology/exchanges.ts'
export type { LayoutOptions, WhenFull } from './topology/queue-layout.ts'
export type { RouteOptions } from './topology/topic-route.ts'
