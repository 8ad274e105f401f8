export { FenbuError, isFenbuError, type Outcome } from '../../platform/base/index.ts'
export {
  type FieldTable,
  type FieldValue,
  type MessageProperties,
  MQ_ERRORS,
  type MqErrorCode,
} from '../../protocols/amqp/index.ts'
export type { BatchHandler, BatchOptions } from './batcher.ts'
export type { Channel, ChannelHandlers, PublishTo } from './channel.ts'
export type { ConsumerStatus, MqClient, MqClientStatus, WaitOptions } from './client.ts'
export type { Consumer } from './client-core.ts'
export { jsonCodec, type MessageCodec } from './codec.ts'
export { connect } from './connect.ts'
export type { ReceivedMessage } from './content.ts'
export type { Definitions, DefinitionsOptions } from './definitions.ts'
export type { MessageContext } from './delivery.ts'
export { MQ_CLIENT_ERRORS, type MqClientErrorCode } from './errors.ts'
export type { ExchangeType, QueueBinding } from './exchanges.ts'
export type { KeyAndDelayOptions } from './key-and-delay.ts'
export type { ConsumeOptions, ConsumerSize, MessageOptions, SendOptions } from './message-options.ts'
export { MQ_CLIENT_DEFAULTS, type MqClientOptions } from './options.ts'
export type { MessageHandler, Queue, QueueOptions } from './queue.ts'
export type { LayoutOptions, WhenFull } from './queue-layout.ts'
export { nonRetryable, retryAfter } from './retry-errors.ts'
export type { SubscribeOptions, Topic, TopicOptions } from './topic.ts'
export type { RouteOptions } from './topic-route.ts'
