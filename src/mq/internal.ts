// Exports for other modules of fenbu; not part of the public API.

export { parseMqUrl } from './connection/url.ts'
export { flushAcks, UNBUFFERED_ACKS_MAX } from './consuming/acknowledgements.ts'
export type { Delivery } from './consuming/delivery.ts'
export { inSubscription, runningSubscription } from './consuming/running-subscription.ts'
export { MQ_CLIENT_ERRORS, mqClientError } from './errors.ts'
export { POSTPONE_DELAYS_MS, retryQueueName } from './failures/retry-policy.ts'
export {
  ATTEMPT_HEADERS,
  BROKER_HEADERS,
  brokerDeathOf,
  HEADER,
  isDeadLetter,
  originHeaders,
} from './messages/message-headers.ts'
export {
  CONSUME_OPTIONS,
  ORDERED_DEFAULTS,
  PREFETCH_MAX,
  RETRY_DELAYS_MS_DEFAULT,
} from './messages/message-options.ts'
export { tableOption } from './messages/table-option.ts'
export type { QueueHandle } from './queue.ts'
export type { RawQueue, TimeLimit } from './raw-queue.ts'
export { delayQueueName } from './topology/delay-ladder.ts'
export { membersName, partitionName, partitionOf } from './topology/partitions.ts'
export { temporaryRetryQueueName } from './topology/temporary-queues.ts'
