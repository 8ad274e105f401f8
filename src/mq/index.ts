export { FenbuError, isFenbuError, type Outcome } from '../platform/base/index.ts'
export {
  type FieldTable,
  type FieldValue,
  type MessageProperties,
  MQ_ERRORS,
  type MqErrorCode,
} from '../protocols/amqp/index.ts'
export type { BatchHandler, BatchOptions } from './client/batcher.ts'
export type { Channel, ChannelHandlers, PublishTo } from './client/channel.ts'
export type { ConsumerStatus, MqClient, MqClientStatus, WaitOptions } from './client/client.ts'
export type { Consumer } from './client/client-core.ts'
export { jsonCodec, type MessageCodec } from './client/codec.ts'
export { connect } from './client/connect.ts'
export type { ReceivedMessage } from './client/content.ts'
export type { Definitions, DefinitionsOptions } from './client/definitions.ts'
export type { MessageContext } from './client/delivery.ts'
export { MQ_CLIENT_ERRORS, type MqClientErrorCode } from './client/errors.ts'
export type { ExchangeType, QueueBinding } from './client/exchanges.ts'
export type { KeyAndDelayOptions } from './client/key-and-delay.ts'
export type { ConsumeOptions, ConsumerSize, MessageOptions, SendOptions } from './client/message-options.ts'
export { MQ_CLIENT_DEFAULTS, type MqClientOptions } from './client/options.ts'
export type { MessageHandler, Queue, QueueOptions } from './client/queue.ts'
export type { LayoutOptions, WhenFull } from './client/queue-layout.ts'
export { nonRetryable, retryAfter } from './client/retry-errors.ts'
export type { SubscribeOptions, Topic, TopicOptions } from './client/topic.ts'
export type { RouteOptions } from './client/topic-route.ts'
export * from './deprecated.ts'
