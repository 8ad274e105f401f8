import { describeErrorWithValues, isFenbuError, STORED_ERROR_LENGTH_MAX } from '../../platform/base/index.ts'
import {
  EMPTY_TABLE,
  type FieldTable,
  type FieldValue,
  type MessageProperties,
  withWireTypes,
} from '../../protocols/amqp/index.ts'
import type { Delivery } from '../consuming/delivery.ts'
import {
  ATTEMPT_HEADERS,
  BROKER_HEADERS,
  brokerDeathOf,
  HEADER,
  originHeaders,
  withHeaders,
} from '../messages/message-headers.ts'
import type { Destination } from '../publishing/outgoing-message.ts'
import type { MessageClock } from '../testing/message-clock.ts'
import { partitionName } from '../topology/partitions.ts'
import { type Lifetime, temporaryDeadQueue, temporaryRetryQueue } from '../topology/temporary-queues.ts'
import { durableQueue, waitingQueueArguments } from '../topology/topology.ts'
import { expiresAtMs } from './expiry.ts'
import type { RetryDecision } from './retry-errors.ts'

/** A copy of a delivered message. The original is acknowledged only after the broker has confirmed the copy. */
export interface MessageCopy {
  readonly destination: Destination
  readonly properties: MessageProperties
}

/** The reason why a delivery was not handled. */
export interface Failure {
  readonly error: unknown
  /** Present if the handler has thrown the result of `nonRetryable` or `retryAfter`. */
  readonly decision?: RetryDecision
  /** Replaces the retry of a message that has not run, because it came too early or to the wrong queue. */
  readonly copy?: MessageCopy
}

type Headers = readonly (readonly [string, FieldValue])[]

/** The waits of a postponed message: 1 s to 2^21 s, the last power of two within a retry delay's range. */
export const POSTPONE_DELAYS_MS: readonly number[] = Array.from({ length: 22 }, (_, at) => 2 ** at * 1_000)

/** The wait in the broker for a delay of less than a second, in ms. The consumer waits for the rest. */
export const SHORTEST_DELAY_MS = 1

/**
 * Decides where a failed message of one queue goes, and builds the copy. A retry waits in `<queue>.retry.<ms>`, whose TTL
 * dead-letters it back into the queue. After the last attempt the copy goes to `<queue>.dead`.
 */
export class RetryPolicy {
  readonly #queue: string
  readonly #delaysMs: readonly number[]
  readonly #clock: MessageClock
  readonly #retryQueues: readonly Destination[]
  readonly #dead: Destination
  readonly #lifetime: Lifetime | undefined

  constructor(
    queue: string,
    retryDelaysMs: readonly number[],
    clock: MessageClock,
    deadArguments: FieldTable = EMPTY_TABLE,
    lifetime?: Lifetime,
  ) {
    this.#lifetime = lifetime
    this.#queue = queue
    this.#delaysMs = retryDelaysMs
    this.#clock = clock
    // A frozen clock advances from its first reading, which must precede the wait of a delayed message.
    clock.advancingWallMs()
    this.#retryQueues = retryDelaysMs.map((delayMs) => retryQueue(queue, delayMs, lifetime))
    this.#dead = deadQueue(queue, deadArguments, lifetime)
  }

  /**
   * The time until a delayed message or a retry is due, in ms; 0 or less if it may run. A `message-ttl` policy of RabbitMQ
   * shortens the wait in the broker. A message with a key must keep its position in an ordered queue.
   */
  earlyMs({ message: { properties }, key }: Delivery, isOrdered: boolean): number {
    const { headers } = properties
    if (headers === undefined || (isOrdered && key !== undefined)) return 0
    const dueMs = Math.max(timeOf(headers.get(HEADER.RETRY_AT)), timeOf(headers.get(HEADER.DUE_AT)))
    return dueMs > 0 ? dueMs - this.#clock.advancingWallMs() : 0
  }

  /** A copy that waits for the largest power of two of seconds within `earlyMs`, so that few queues serve all delays. */
  postponed(delivery: Delivery, earlyMs: number, isOrdered: boolean): MessageCopy {
    const delayMs = POSTPONE_DELAYS_MS.findLast((ms) => ms <= earlyMs) ?? POSTPONE_DELAYS_MS[0]!
    const destination = retryQueue(
      isOrdered ? partitionName(this.#queue, 0) : this.#queue,
      delayMs,
      this.#lifetime,
    )
    return { destination, properties: sameAttempt(delivery) }
  }

  /** A copy for the partition in which a message belongs. */
  forwarded(delivery: Delivery, partition: string): MessageCopy {
    const { expiration } = delivery.message.properties
    return {
      destination: existingQueue(partition),
      properties: { ...sameAttempt(delivery), ...(expiration !== undefined && { expiration }) },
    }
  }

  /** The delay before the next attempt; undefined if none is left, none can succeed, or the message would expire first. */
  retryDelayMs(delivery: Delivery, { error, decision }: Failure): number | undefined {
    const usualMs = this.#delaysMs[delivery.attempt - 1]
    if (usualMs === undefined) return undefined
    if (decision === undefined && isFenbuError(error, 'MQ_MESSAGE_REFUSED')) return undefined

    const delayMs = decision ? decision.delayMs : usualMs
    if (delayMs === undefined) return undefined
    return expiresAtMs(delivery, this.#clock) <= this.#clock.wallMs() + delayMs ? undefined : delayMs
  }

  /** The copy for the next attempt, if there is one. */
  retry(delivery: Delivery, failure: Failure): MessageCopy | undefined {
    const delayMs = this.retryDelayMs(delivery, failure)
    if (delayMs === undefined) return undefined
    const attempt = delivery.attempt + 1
    const properties = copyOf(delivery, ATTEMPT_HEADERS, [
      [HEADER.ERROR, describeErrorWithValues(failure.error, STORED_ERROR_LENGTH_MAX)],
      [HEADER.ATTEMPT, attempt],
      [HEADER.RETRY_AT, Math.floor(this.#clock.advancingWallMs()) + delayMs],
      ...this.#expiryHeader(delivery),
    ])
    return { destination: this.#retryQueue(delayMs), properties }
  }

  /** The copy for the dead-letter queue, where it never expires. */
  deadLetter(delivery: Delivery, error: unknown): MessageCopy {
    const { undecodable } = delivery.message
    const properties = copyOf(delivery, ATTEMPT_HEADERS, [
      [HEADER.ERROR, describeErrorWithValues(error, STORED_ERROR_LENGTH_MAX)],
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
      destination: existingQueue(this.#queue),
      properties: copyOf(delivery, [], [[HEADER.REQUEUED, true], ...this.#expiryHeader(delivery)]),
    }
  }

  #expiryHeader(delivery: Delivery): Headers {
    const atMs = expiresAtMs(delivery, this.#clock)
    return Number.isFinite(atMs) ? [[HEADER.EXPIRES_AT, Math.ceil(atMs)]] : []
  }

  /**
   * A delay of `retryAfter` gets no queue of its own, because there could be any number of them. Its copy waits in that of
   * a shorter delay, arrives early, and is postponed for the rest.
   */
  #retryQueue(delayMs: number): Destination {
    const configured = this.#retryQueues[this.#delaysMs.indexOf(delayMs)]
    if (configured) return configured
    return retryQueue(
      this.#queue,
      POSTPONE_DELAYS_MS.findLast((ms) => ms <= delayMs) ?? SHORTEST_DELAY_MS,
      this.#lifetime,
    )
  }
}

export function deadQueue(
  queue: string,
  args: FieldTable | undefined,
  lifetime: Lifetime | undefined,
): Destination {
  return temporaryDeadQueue(queue, lifetime) ?? plainQueue(`${queue}.dead`, args ?? EMPTY_TABLE)
}

export function retryQueue(queue: string, delayMs: number, lifetime: Lifetime | undefined): Destination {
  if (lifetime) return temporaryRetryQueue(queue, delayMs, lifetime)
  return plainQueue(retryQueueName(queue, delayMs), waitingQueueArguments(delayMs, '', queue))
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

function timeOf(header: FieldValue | undefined): number {
  return typeof header === 'number' ? header : 0
}

function existingQueue(queue: string): Destination {
  return { ...plainQueue(queue, EMPTY_TABLE), steps: [] }
}

/** A copy that uses no attempt. It counts as a replay, because a lost acknowledgement of the original leads to a second one. */
function sameAttempt(delivery: Delivery): MessageProperties {
  const replays = Number(delivery.message.properties.headers?.get(HEADER.REPLAYS)) || 0
  return copyOf(delivery, [], [[HEADER.REPLAYS, replays + 1]])
}

function copyOf(delivery: Delivery, dropped: readonly string[], added: Headers): MessageProperties {
  const origin = originHeaders(delivery.message, delivery.routingKey)
  return withHeaders(withoutHeaders(delivery, dropped), [...origin, ...added])
}

/** Also drops `userId`, which the broker checks against our login, and `expiration`, which would restart. */
function withoutHeaders({ message }: Delivery, dropped: readonly string[]): MessageProperties {
  const { userId: _user, expiration: _expiry, headers = EMPTY_TABLE, ...properties } = message.properties
  // Without `x-death`, the expiry of the broker's dead letter would apply again.
  const stale = brokerDeathOf(message.properties) && HEADER.EXPIRES_AT
  const kept = [...withWireTypes(headers)].filter(
    ([name]) => !BROKER_HEADERS.test(name) && !dropped.includes(name) && name !== stale,
  )
  return { ...properties, deliveryMode: 2, headers: new Map(kept) }
}

export function retryQueueName(queue: string, delayMs: number): string {
  return `${queue}.retry.${delayMs}`
}
