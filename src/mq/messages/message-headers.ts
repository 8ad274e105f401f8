import { shortened } from '../../platform/base/index.ts'
import type { FieldTable, FieldValue, MessageProperties } from '../../protocols/amqp/index.ts'
import { tableOption } from './table-option.ts'

/** Headers that this client adds to messages; `docs/reference/mq.md` lists them. */
export const HEADER = {
  /** The message was sent before without a confirm, so it may be a duplicate. */
  RESENT: 'fenbu-resent',
  /** Number of the next attempt; absent for the first. */
  ATTEMPT: 'fenbu-attempt',
  /** The original routing key, since a copy is routed directly to its queue. */
  ROUTING_KEY: 'fenbu-routing-key',
  /** The original exchange of a copy; see `originalExchangeOf`. */
  EXCHANGE: 'fenbu-exchange',
  /** On a dead letter: the queue that it came from. */
  QUEUE: 'fenbu-queue',
  /** On a retry, a dead letter or a failure reply: the handler's error. */
  ERROR: 'fenbu-error',
  /** On a failure reply: the `code` of the handler's error, if that is a string or a number. */
  ERROR_CODE: 'fenbu-error-code',
  /** The message was republished to the tail of its queue to reset the broker's delivery count. */
  REQUEUED: 'fenbu-requeued',
  /** A retry that waits in a broker may have this header. It is only removed. */
  CRASHED: 'fenbu-crashed',
  /** Expiry in ms since 1970. AMQP's `expiration` is relative, and the broker removes it when it dead-letters a retry. */
  EXPIRES_AT: 'fenbu-expires-at',
  /** On a request that expires when its requester stops waiting: that timeout, in ms. */
  TIMEOUT: 'fenbu-timeout',
  /** On a failure reply: true if the consumer has skipped the request. */
  SKIPPED: 'fenbu-skipped',
  /** On a dead letter whose properties could not be decoded: their original bytes. */
  PROPERTIES: 'fenbu-properties',
  /** On an empty body: true for `undefined`, and false for a value that its codec encodes as zero bytes. */
  NO_BODY: 'fenbu-no-body',
  /** The ordering key, and the slot that it hashes to, in decimal. */
  KEY: 'fenbu-key',
  SLOT: 'fenbu-slot',
  /** On a delayed message: the earliest time of delivery, in ms since 1970. */
  DUE_AT: 'fenbu-due-at',
  /** On a retry: the earliest time of the next attempt, in ms since 1970. */
  RETRY_AT: 'fenbu-retry-at',
  /** Number of times that a client, `fenbu mq replay` or `move` has repeated the message after it may have been handled. */
  REPLAYS: 'fenbu-replays',
} as const

/** Headers that the broker routes by or adds itself. Kept, they would misroute a copy or grow with every attempt. */
export const BROKER_HEADERS: RegExp =
  /^(?:B?CC|x-(?:first-|last-)?death(?:-.*)?|x-(?:delivery|acquired)-count)$/
/** Headers that describe one attempt. */
export const ATTEMPT_HEADERS: readonly string[] = [
  HEADER.ATTEMPT,
  HEADER.RESENT,
  HEADER.REQUEUED,
  HEADER.CRASHED,
  HEADER.EXPIRES_AT,
  HEADER.RETRY_AT,
]

const OWN_HEADERS: ReadonlySet<string> = new Set(Object.values(HEADER))

/** True for a header that this client or the broker has added to a received message. `CC` and `BCC` are the sender's. */
export function isDeliveryHeader(name: string): boolean {
  return OWN_HEADERS.has(name) || (name.startsWith('x-') && BROKER_HEADERS.test(name))
}

/** Headers with further routing keys, for each of which the broker routes a copy. */
export const ROUTE_HEADERS: readonly string[] = ['CC', 'BCC']

const receivedRoutes = new WeakSet<object>()

/** Records the `CC` and `BCC` lists of a delivery before a handler sees them. */
export function markReceivedRoutes(headers: FieldTable | undefined): void {
  for (const name of ROUTE_HEADERS) {
    const keys = headers?.get(name)
    if (Array.isArray(keys)) receivedRoutes.add(keys)
  }
}

/** True for the `CC` or `BCC` list of a delivery. Passed on, it would route a copy back to the queues that have the original. */
function isReceivedRoute(name: string, value: unknown): boolean {
  return Array.isArray(value) && ROUTE_HEADERS.includes(name) && receivedRoutes.has(value)
}

/**
 * Validates and copies the `headers` option of a message. It leaves out those that are `undefined` or describe an earlier
 * delivery. Throws as `tableOption` does.
 */
export function resolveHeaders(where: string, headers: unknown): Map<string, FieldValue> {
  return tableOption(where, 'headers', headers, isOfDelivery)
}

function isOfDelivery(name: string, value: unknown): boolean {
  return isDeliveryHeader(name) || isReceivedRoute(name, value)
}

/** The names that `retryQueueName` and `delayQueueName` give. */
const WAITING_QUEUE = /\.(?:retry\.\d+|delay\.\d+s)$/

/** The newest `x-death` entry of a message that the broker has dead-lettered. The end of a delay or retry delay does not count. */
export function brokerDeathOf({ headers }: MessageProperties): FieldTable | undefined {
  const deaths = headers?.get('x-death')
  if (!Array.isArray(deaths)) return undefined
  return deaths.find((death) => death instanceof Map && !WAITING_QUEUE.test(String(death.get('queue'))))
}

/** The exchange of a topic that names none. */
export const TOPIC_EXCHANGE_DEFAULT = 'amq.topic'

interface RoutedMessage {
  readonly method: { readonly fields: { readonly exchange: string } }
  readonly properties: MessageProperties
}

/**
 * The exchange that a message was first published to. Undefined for the two that queues and topics use by default, so that the
 * copies of their messages need no header for it.
 */
export function originalExchangeOf({ method, properties }: RoutedMessage): string | undefined {
  const { headers } = properties
  const exchange = headers?.has(HEADER.ROUTING_KEY)
    ? headers.get(HEADER.EXCHANGE)
    : method.fields.exchange || brokerDeathOf(properties)?.get('exchange')
  return typeof exchange === 'string' && exchange !== '' && exchange !== TOPIC_EXCHANGE_DEFAULT
    ? exchange
    : undefined
}

/** The headers with which a copy of `message`, which is sent directly to a queue, keeps its routing key and exchange. */
export function originHeaders(message: RoutedMessage, routingKey: string): [string, FieldValue][] {
  const exchange = originalExchangeOf(message)
  const headers: [string, FieldValue][] = [[HEADER.ROUTING_KEY, routingKey]]
  return exchange === undefined ? headers : [...headers, [HEADER.EXCHANGE, exchange]]
}

/** True if a consumer or the broker has dead-lettered the message. */
export function isDeadLetter(properties: MessageProperties): boolean {
  return properties.headers?.has(HEADER.QUEUE) === true || brokerDeathOf(properties) !== undefined
}

/** Length of the error text beside headers that leave no room for more: all headers must fit into one frame. */
const SHORT_ERROR_CHARS = 50

/** Returns a copy of the properties with only the two ends of the error text; undefined if there is no more than that. */
export function withShortError(properties: MessageProperties): MessageProperties | undefined {
  const text = properties.headers?.get(HEADER.ERROR)
  if (typeof text !== 'string' || text.length <= SHORT_ERROR_CHARS) return undefined
  return withHeaders(properties, [[HEADER.ERROR, shortened(text, SHORT_ERROR_CHARS)]])
}

/** Returns a copy of the properties with added headers. */
export function withHeaders(
  properties: MessageProperties,
  more: readonly (readonly [string, FieldValue])[],
): MessageProperties {
  return { ...properties, headers: new Map([...(properties.headers ?? []), ...more]) }
}
