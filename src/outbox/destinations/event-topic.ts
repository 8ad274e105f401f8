import { isDeepStrictEqual } from 'node:util'
import { TOPIC_CHECK, type TopicCheck } from '../../mq/shared.ts'
import type { StoredHeaders } from '../writing/event-headers.ts'

/** A destination of the outbox: a topic of `fenbu/mq`, the result of `kafkaTopic`, or an object of the application. */
export interface EventTopic<Event = never> {
  /** Stored with each event, beside the option `service`. It must mean the same destination in all processes of that service. */
  readonly name: string
  /** True if each event needs a key. */
  readonly ordered?: boolean
  /**
   * Throws or rejects to refuse an event that could never be published. It gets the JSON form of the event before that is stored,
   * while the transaction can still roll back.
   */
  checkOutboxEvent?(
    event: Event,
    options: {
      /** The event's ordering key, if it has one. */
      readonly key?: string
      /** Earliest time of delivery, if the event is delayed. */
      readonly at?: Date
      /** The event's headers, if it has any. */
      readonly headers?: StoredHeaders
    },
  ): void | Promise<void>
  /**
   * Resolves only when the destination has durably accepted the event, which the relay then deletes. After a rejection the relay
   * retries it. Calls are concurrent, but an event with a key follows the confirm of the previous one.
   */
  publish(
    event: Event,
    options: {
      /** The same in each attempt. The receiver needs it to deduplicate. */
      readonly messageId: string
      /** The headers to send with the event. */
      readonly headers: StoredHeaders & { readonly 'fenbu-gid': string }
      /** Time after which the call must reject, in ms. */
      readonly timeoutMs: number
      /** The event's ordering key, if it has one. */
      readonly key?: string
      /** Earliest time of delivery. A destination without delays must refuse it in `checkOutboxEvent`. */
      readonly at?: Date
      /** A hint only: an event without it can be a duplicate too. */
      readonly mayBeDuplicate?: boolean
    },
  ): Promise<void>
}

/** The member in which the result of `kafkaTopic` has its producer and its `serialize`. */
export const KAFKA_SETTINGS: unique symbol = Symbol.for('fenbu.transaction.kafkaSettings')

/** Undefined for a topic that is not one of `fenbu/mq`. */
export function topicCheckOf(topic: EventTopic): TopicCheck | undefined {
  return (topic as { readonly [TOPIC_CHECK]?: TopicCheck })[TOPIC_CHECK]
}

/** True if two handles are known to differ in their Kafka producer, serializer, exchange, routing key or headers. */
export function haveDifferentRoutes(first: EventTopic, second: EventTopic): boolean {
  const [ofFirst, ofSecond] = [first, second].map((topic) => Reflect.get(topic, KAFKA_SETTINGS))
  if (ofFirst?.producer !== ofSecond?.producer || ofFirst?.serialize !== ofSecond?.serialize) return true

  const routes = [first, second].map((topic) => topicCheckOf(topic)?.route)
  return !routes.includes(undefined) && !isDeepStrictEqual(routes[0], routes[1])
}
