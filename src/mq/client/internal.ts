// Exports for other modules of fenbu; not part of the public API.
export { flushAcks, UNBUFFERED_ACKS_MAX } from './acknowledgements.ts'
export { delayQueueName } from './delay-ladder.ts'
export { mqClientError } from './errors.ts'
export {
  ATTEMPT_HEADERS,
  BROKER_HEADERS,
  brokerDeathOf,
  HEADER,
  isDeadLetter,
  originHeaders,
} from './message-headers.ts'
export { ORDERED_DEFAULTS, RETRY_DELAYS_MS_DEFAULT } from './message-options.ts'
export { membersName, partitionName, partitionOf } from './partitions.ts'
export { POSTPONE_DELAYS_MS, retryQueueName } from './retry-policy.ts'
export { temporaryRetryQueueName } from './temporary-queues.ts'
export { tlsTargetsOf } from './tls-targets.ts'
export { parseMqUrl } from './url.ts'
