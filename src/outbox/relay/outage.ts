import { isFenbuError, membersOf, propertyOf } from '../../platform/base/index.ts'

/** Errors of a connection: those of `fenbu/mq`, and those of Node and its `fetch`. */
const CONNECTION_CODES: readonly unknown[] = [
  'MQ_UNREACHABLE',
  'MQ_CONNECTION_LOST',
  'MQ_UNCONFIRMED',
  'MQ_TOO_MUCH_WAITING',
  'MQ_CLOSED',
  'ECONNREFUSED',
  'EHOSTUNREACH',
  'ENETUNREACH',
  'ENOTFOUND',
  'EAI_AGAIN',
  'UND_ERR_CONNECT_TIMEOUT',
]

/** The error codes of Kafka's protocol with which a working broker refuses a message or its topic. */
const KAFKA_REFUSALS: readonly unknown[] = [
  2, // CORRUPT_MESSAGE
  3, // UNKNOWN_TOPIC_OR_PARTITION
  10, // MESSAGE_TOO_LARGE
  17, // INVALID_TOPIC_EXCEPTION
  18, // RECORD_LIST_TOO_LARGE
  29, // TOPIC_AUTHORIZATION_FAILED
  87, // INVALID_RECORD
]

/** Most levels of causes that are examined. */
const DEPTH_MAX = 5

/** Whether a publish has failed because its destination is unavailable, whatever the event is. */
export function isOutage(error: unknown): boolean {
  // Kafka's clients report an outage in many ways, most of them without a code, so the refusals are listed.
  if (isFenbuError(error, 'TX_EVENT_UNCONFIRMED')) return !hasCode(error, KAFKA_REFUSALS)
  return hasCode(error, CONNECTION_CODES)
}

function hasCode(error: unknown, codes: readonly unknown[], depth = 0): boolean {
  if (error === undefined || depth > DEPTH_MAX) return false
  if (codes.includes(propertyOf(error, 'code'))) return true
  return [propertyOf(error, 'cause'), ...membersOf(error)].some((cause) => hasCode(cause, codes, depth + 1))
}
