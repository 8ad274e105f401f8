import { type Clock, isFenbuError } from '../../base/index.ts'
import { EMPTY_TABLE, type FieldValue, type MessageProperties } from '../core/index.ts'
import type { Delivery } from './delivery.ts'
import { errorText, HEADER, withHeaders } from './message-headers.ts'
import type { Destination } from './outgoing-message.ts'
import { durableQueue } from './topology.ts'

/** A copy of a delivered message. The original is acknowledged only after the broker has confirmed the copy. */
export interface MessageCopy {
  readonly destination: Destination
  readonly properties: MessageProperties
}

/** The reason why a delivery was not handled. */
export interface Failure {
  readonly error: unknown
  /** Number of attempts that the failure uses up. */
  readonly attempts: number
  /** True if the handler crashed its process; the next attempt then runs isolated. */
  readonly isCrash?: boolean
}

type Headers = readonly (readonly [string, FieldValue])[]

/** Headers that the broker routes by or adds itself. Kept, they would misroute a copy or grow with every attempt. */
const BROKER_HEADERS = /^(?:B?CC|x-(?:first-|last-)?death(?:-.*)?|x-(?:delivery|acquired)-count)$/
/** Headers that describe one attempt. */
const ATTEMPT_HEADERS: readonly string[] = [
  HEADER.ATTEMPT,
  HEADER.RESENT,
  HEADER.REQUEUED,
  HEADER.CRASHED,
  HEADER.EXPIRES_AT,
]

/**
 * Decides where a failed message of one queue goes, and builds the copy. A retry waits in `<queue>.retry.<ms>`, whose TTL
 * dead-letters it back into the queue. After the last attempt the copy goes to `<queue>.dead`.
 */
export class RetryPolicy {
  readonly #queue: string
  readonly #delaysMs: readonly number[]
  readonly #clock: Clock
  readonly #retryQueues: readonly Destination[]
  readonly #dead: Destination

  constructor(queue: string, retryDelaysMs: readonly number[], clock: Clock) {
    this.#queue = queue
    this.#delaysMs = retryDelaysMs
    this.#clock = clock
    this.#retryQueues = retryDelaysMs.map((delayMs) => retryQueue(queue, delayMs))
    this.#dead = plainQueue(`${queue}.dead`, EMPTY_TABLE)
  }

  /** True if the delivery is a copy that outlived the expiry of its original. The broker expires only originals. */
  isExpired(delivery: Delivery): boolean {
    return delivery.isCopy && this.#expiresAtMs(delivery) <= this.#clock.wallMs()
  }

  /** The copy for the next attempt; undefined if none is left, none can succeed, or the message would expire first. */
  retry(delivery: Delivery, { error, attempts, isCrash }: Failure): MessageCopy | undefined {
    const attempt = delivery.attempt + attempts
    const delayMs = this.#delaysMs[attempt - 2]
    if (delayMs === undefined || isFenbuError(error, 'MQ_MESSAGE_REFUSED')) return undefined
    if (this.#expiresAtMs(delivery) <= this.#clock.wallMs() + delayMs) return undefined
    const properties = copyOf(delivery, ATTEMPT_HEADERS, [
      [HEADER.ERROR, errorText(error)],
      [HEADER.ATTEMPT, attempt],
      ...(isCrash ? ([[HEADER.CRASHED, true]] as const) : []),
      ...this.#expiryHeader(delivery),
    ])
    return { destination: this.#retryQueues[attempt - 2]!, properties }
  }

  /** The copy for the dead-letter queue, where it never expires. */
  deadLetter(delivery: Delivery, error: unknown): MessageCopy {
    const { undecodable } = delivery.message
    const properties = copyOf(delivery, ATTEMPT_HEADERS, [
      [HEADER.ERROR, errorText(error)],
      [HEADER.QUEUE, this.#queue],
      ...(undecodable ? ([[HEADER.PROPERTIES, undecodable.bytes]] as const) : []),
    ])
    return { destination: this.#dead, properties }
  }

  /** A dead letter without added headers, for a message whose own headers fill a frame. */
  bareDeadLetter(delivery: Delivery): MessageCopy {
    return { destination: this.#dead, properties: withoutHeaders(delivery, ATTEMPT_HEADERS) }
  }

  /** A copy of the same attempt for the tail of the queue, where the broker counts its deliveries from zero. */
  requeued(delivery: Delivery): MessageCopy {
    return {
      destination: { ...plainQueue(this.#queue, EMPTY_TABLE), steps: [] },
      properties: copyOf(delivery, [], [[HEADER.REQUEUED, true], ...this.#expiryHeader(delivery)]),
    }
  }

  #expiryHeader(delivery: Delivery): Headers {
    const atMs = this.#expiresAtMs(delivery)
    return Number.isFinite(atMs) ? [[HEADER.EXPIRES_AT, Math.ceil(atMs)]] : []
  }

  /** Wall-clock time at which the message expires; infinite if it never does. */
  #expiresAtMs({ message, isCopy, receivedMs }: Delivery): number {
    const { expiration, timestamp, headers } = message.properties
    const header = headers?.get(HEADER.EXPIRES_AT)
    if (typeof header === 'number' && (isCopy || expiration !== undefined)) return header
    const ttlMs = Number(expiration)
    if (!Number.isFinite(ttlMs)) return Number.POSITIVE_INFINITY
    // Other clients send only a TTL. It began at their timestamp (whole seconds), unless the delivery contradicts that.
    const arrivedMs = this.#clock.wallMs() - (this.#clock.monotonicMs() - receivedMs)
    const sentMs = timestamp === undefined ? arrivedMs : Math.min(arrivedMs, (timestamp + 1) * 1_000)
    return (sentMs + ttlMs > arrivedMs ? sentMs : arrivedMs) + ttlMs
  }
}

/**
 * At-least-once dead-lettering keeps a retry until its target queue accepts it, even if that queue is full. RabbitMQ
 * offers it for quorum queues only (since 3.10). These arguments cannot change: existing queues would answer 406.
 */
function retryQueue(queue: string, delayMs: number): Destination {
  return plainQueue(
    `${queue}.retry.${delayMs}`,
    new Map<string, FieldValue>([
      ['x-queue-type', 'quorum'],
      ['x-message-ttl', delayMs],
      ['x-dead-letter-exchange', ''],
      ['x-dead-letter-routing-key', queue],
      ['x-dead-letter-strategy', 'at-least-once'],
      ['x-overflow', 'reject-publish'],
    ]),
  )
}

function plainQueue(queue: string, args: ReadonlyMap<string, FieldValue>): Destination {
  return {
    name: `queue ${JSON.stringify(queue)}`,
    exchange: '',
    routingKey: queue,
    mandatory: true,
    steps: [durableQueue(queue, args)],
  }
}

function copyOf(delivery: Delivery, dropped: readonly string[], added: Headers): MessageProperties {
  return withHeaders(withoutHeaders(delivery, dropped), [[HEADER.ROUTING_KEY, delivery.routingKey], ...added])
}

/** Also drops `userId`, which the broker checks against our login, and `expiration`, which would restart. */
function withoutHeaders({ message }: Delivery, dropped: readonly string[]): MessageProperties {
  const { userId: _user, expiration: _expiry, headers = EMPTY_TABLE, ...properties } = message.properties
  const kept = [...headers].filter(([name]) => !BROKER_HEADERS.test(name) && !dropped.includes(name))
  return { ...properties, deliveryMode: 2, headers: new Map(kept) }
}
