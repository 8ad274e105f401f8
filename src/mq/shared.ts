// The checks of a message, for the outbox and the inbox. Loads no part of the connection.
export { runningSubscription, trackSubscriptions } from './consuming/running-subscription.ts'
export {
  KEY_AND_DELAY_OPTIONS,
  type KeyAndDelayOptions,
  resolveKeyAndDelay,
} from './messages/key-and-delay.ts'
export { resolveHeaders } from './messages/message-headers.ts'
export { sentBodyOf } from './messages/sent-bodies.ts'
export {
  IS_VALIDATED,
  QUEUE_CHECK,
  type QueueCheck,
  TOPIC_CHECK,
  type TopicCheck,
} from './publishing/topic-check.ts'
