import { isUint8Array } from 'node:util/types'
import {
  booleanOption,
  checkFunction,
  checkKnownOptions,
  invalidOption,
  isThenable,
  optionError,
  shown,
  shownError,
  wholeNumberOption,
} from '../../../platform/base/index.ts'
import { nodeUnrefTimers } from '../../../platform/host/index.ts'
import { txError } from '../../../sql/internal.ts'
import { type EventTopic, KAFKA_SETTINGS } from '../event-topic.ts'
import { IS_BATCH_SAFE } from './batch-producer.ts'
import { bytesOf, ID_HEADER, messageOf, uuidOf } from './kafka-message.ts'
import type { KafkaProducer } from './kafka-producer.ts'
import { KafkaSender } from './kafka-sender.ts'

/** Options of `kafkaTopic`. */
export interface KafkaTopicOptions<Event = unknown> {
  /** True if each event needs a `key`, which becomes the key of its message. Default false, which allows no key. */
  readonly ordered?: boolean
  /**
   * True to pass many events to one `send`. Default: true for the result of `kafkaBatchProducer`, otherwise false.
   * True is refused for any other producer of kafkajs, whose retries lose messages of a batch.
   */
  readonly batch?: boolean
  /**
   * Largest event with its key and headers, and largest batch, in bytes. Default 1,000,000. Keep it 20,000 below the topic's
   * `max.message.bytes`, for the id and the trace. Too large: an event is committed and cannot be published.
   */
  readonly maxBytes?: number
  /**
   * Turns the JSON form of an event into the value of its message; `null` is a tombstone. It runs before the commit and at each
   * publish, and must return the same value each time. Default: JSON.
   */
  readonly serialize?: (event: Event) => string | Uint8Array | null | Promise<string | Uint8Array | null>
}

const WHERE = 'kafkaTopic'
/** Kafka's default `message.max.bytes` is 1,048,588. */
const BYTES_DEFAULT = 1_000_000
const BYTES_MAX = 2 ** 31 - 1
const TOPIC_NAME = /^(?!\.\.?$)[\w.-]{1,249}$/

/**
 * Makes an existing Kafka topic a destination of the outbox. The application connects the producer, and disconnects it after it
 * has closed the outbox. Events arrive at least once, so consumers deduplicate them by the header `id`.
 *
 * ```ts
 * const placed = kafkaTopic<Placed>(producer, 'order.placed', { ordered: true })
 * const outbox = await openOutbox(prisma, { topics: [placed] })
 * ```
 *
 * Throws `OPTION_INVALID` for an idempotent producer of kafkajs, which can lose events.
 */
export function kafkaTopic<Event = unknown>(
  producer: KafkaProducer,
  name: string,
  options: KafkaTopicOptions<Event> = {},
): EventTopic<Event> {
  checkProducer(producer)
  if (typeof name !== 'string' || !TOPIC_NAME.test(name))
    throw invalidOption(
      WHERE,
      'name',
      name,
      'a topic name of 1 to 249 ASCII letters, digits, ".", "_" and "-"',
    )

  const { ordered, batch, maxBytes, serialize } = resolveKafkaTopicOptions(producer, options)
  // A publish that a closed relay has abandoned must not keep the process alive.
  const sender = new KafkaSender(producer, name, maxBytes, nodeUnrefTimers)
  const where = `the Kafka topic ${shown(name)}`

  const topic: EventTopic<Event> = {
    name,
    ordered,

    checkOutboxEvent(event, given) {
      refuseDelay(where, given.at)
      const id = given.headers?.[ID_HEADER]
      if (id !== undefined) throw invalidOption(where, 'headers.id', id, 'none, because the relay sets it')

      const checkSize = (serialized: unknown): void => {
        const bytes = bytesOf(messageOf(bufferOf(where, serialized), given))
        if (bytes <= maxBytes) return
        const what = `${where}: the event has ${bytes} bytes with its key and headers, and maxBytes is ${maxBytes}`
        throw txError('TX_EVENT_TOO_LARGE', `${what}: publish a reference to the data instead`)
      }
      const refuse = (cause: unknown): never => {
        throw optionError('OPTION_INVALID', `${where}: serialize failed: ${shownError(cause)}`, { cause })
      }

      let serialized: unknown
      try {
        serialized = serialize(event)
      } catch (cause) {
        refuse(cause)
      }

      // The check is synchronous if `serialize` is, because an asynchronous one costs further statements.
      return isThenable(serialized)
        ? Promise.resolve(serialized).then(checkSize, refuse)
        : checkSize(serialized)
    },

    async publish(event, given) {
      // The event may have been stored while this name belonged to an AMQP topic. It then waits in the table until it is due.
      refuseDelay(where, given.at)

      const message = messageOf(bufferOf(where, await serialize(event)), given)
      message.headers[ID_HEADER] = uuidOf(given.messageId)
      await (batch
        ? sender.sendInBatch(message, given.timeoutMs)
        : sender.sendAlone(message, given.timeoutMs))
    },
  }
  return Object.assign(topic, { [KAFKA_SETTINGS]: { producer, serialize } })
}

function resolveKafkaTopicOptions<Event>(
  producer: KafkaProducer,
  options: KafkaTopicOptions<Event>,
): Required<KafkaTopicOptions<Event>> {
  checkKnownOptions(WHERE, options, ['ordered', 'batch', 'maxBytes', 'serialize'])
  const { serialize = JSON.stringify } = options
  checkFunction(WHERE, 'serialize', serialize)

  const isBatchSafe = IS_BATCH_SAFE in producer
  const batch = booleanOption(WHERE, 'batch', options.batch, isBatchSafe)
  // Of the known clients, only kafkajs has this method.
  if (batch && !isBatchSafe && producer.isIdempotent !== undefined)
    throw optionError(
      'OPTION_INVALID',
      `${WHERE}: with batch: true, the retries of a kafkajs producer can lose events; create the producer with kafkaBatchProducer(kafka)`,
    )

  return {
    ordered: booleanOption(WHERE, 'ordered', options.ordered, false),
    batch,
    maxBytes: wholeNumberOption(WHERE, 'maxBytes', options.maxBytes, BYTES_DEFAULT, 1, BYTES_MAX),
    serialize,
  }
}

/** The messages do not show the producer, whose options may hold a password. */
function checkProducer(producer: KafkaProducer): void {
  // The `send` of NestJS's ClientKafka is for requests with a reply.
  if (typeof producer?.send !== 'function' || 'subscribeToResponseOf' in producer)
    throw optionError(
      'OPTION_INVALID',
      `${WHERE}: the first argument is not a producer; pass kafkaBatchProducer(kafka), or in NestJS await client.connect()`,
    )

  if (producer.isIdempotent?.())
    throw optionError(
      'OPTION_INVALID',
      `${WHERE}: an idempotent producer of kafkajs reuses sequence numbers after a lost acknowledgement, and Kafka then confirms events without storing them; create a producer without idempotent: true`,
    )
}

function refuseDelay(where: string, at: Date | undefined): void {
  if (at !== undefined)
    throw invalidOption(
      where,
      'delayMs or at',
      at.toISOString(),
      'none, because Kafka cannot delay a message',
    )
}

function bufferOf(where: string, serialized: unknown): Buffer | null {
  if (serialized === null) return null
  // Bytes are copied, because kafkajs encodes only a Buffer as bytes.
  if (typeof serialized === 'string' || isUint8Array(serialized)) return Buffer.from(serialized)
  throw invalidOption(where, 'the result of serialize', serialized, 'a string, a Uint8Array or null')
}
