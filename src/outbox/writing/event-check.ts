// Everything that would keep the relay from publishing an event is refused here, while its transaction can still roll back.

import type { SendOptions } from '../../mq/index.ts'
import { KEY_AND_DELAY_OPTIONS, type KeyAndDelayOptions, resolveKeyAndDelay } from '../../mq/shared.ts'
import {
  checkKnownOptions,
  invalidOption,
  isFenbuError,
  isThenable,
  optionError,
  shown,
  wholeNumberOption,
  withReloadAdvice,
} from '../../platform/base/index.ts'
import { txError, withAdvice } from '../../sql/internal.ts'
import { type EventTopic, haveDifferentRoutes, topicCheckOf } from '../destinations/event-topic.ts'
import type { StoredOptions } from '../store/stored-event.ts'
import { storedHeadersOf } from './event-headers.ts'
import { jsonOf } from './json.ts'

/** Options of `tx.publish` and `outbox.publish`. A delay counts from that call, not from the commit. */
export interface PublishOptions extends KeyAndDelayOptions {
  /**
   * Headers of the message: strings, finite numbers, booleans and null, with up to 16 KiB as JSON. Those that are `undefined` or
   * describe a delivery are left out, so a handler can forward its own. The relay sets `fenbu-gid`.
   */
  readonly headers?: SendOptions['headers']
}

const PUBLISH_OPTIONS: readonly string[] = [...KEY_AND_DELAY_OPTIONS, 'headers']

/** The default message size limit of fenbu's broker and of RabbitMQ 4. */
const EVENT_BYTES_DEFAULT = 16 * 2 ** 20
/** The highest limit that RabbitMQ can be given. */
const EVENT_BYTES_MAX = 512 * 2 ** 20
/** PostgreSQL has no text with a NUL or a lone surrogate. */
const UNSTORABLE = /[\0\p{Cs}]/u
const STORABLE = 'text without a NUL or a lone surrogate'

export interface CheckedEvent {
  /** The event as JSON. */
  readonly text: string
  readonly stored: StoredOptions
  /** The result of an asynchronous schema or `checkOutboxEvent`. The event must not commit unless it resolves. */
  readonly pending: Promise<void> | undefined
}

export function resolveMaxEventBytes(where: string, given: number | undefined): number {
  return wholeNumberOption(where, 'maxEventBytes', given, EVENT_BYTES_DEFAULT, 1, EVENT_BYTES_MAX)
}

/** Checks that the names can be stored, and tell the topics apart. `ofOpenOutbox` are topics with the same destinations. */
export function checkTopicNames(
  where: string,
  topics: readonly EventTopic[],
  ofOpenOutbox: readonly EventTopic[] = [],
): void {
  for (const topic of topics) {
    const { name } = topic
    // The names are part of each poll, so one that the database refuses would stop the events of all topics.
    if (typeof name !== 'string' || UNSTORABLE.test(name))
      throw invalidOption(where, 'the name of a topic', name, STORABLE)

    const conflicts = (other: EventTopic): boolean => other.name === name && haveDifferentRoutes(topic, other)
    const allowed =
      'a different one for each exchange and route, and for each Kafka producer and serialize function, because the outbox finds a topic by this name; the option routingKey keeps the routing key'
    if (topics.some(conflicts)) throw invalidOption(where, 'the name of a topic', name, allowed)
    if (ofOpenOutbox.some(conflicts)) {
      const text = `${where}: an earlier outbox on this client is still open, with another topic named ${shown(name)}; reuse or close that outbox`
      throw optionError(
        'OPTION_INVALID',
        `${withReloadAdvice(text)}. Otherwise change the name: use ${allowed}`,
      )
    }
  }
}

/** Serialises and validates an event. Throws `OPTION_…`, `MQ_BODY_INVALID` or `TX_EVENT_TOO_LARGE`, or the error of `topic.checkOutboxEvent`. */
export function checkEvent(
  where: string,
  topic: EventTopic,
  event: unknown,
  options: PublishOptions,
  maxEventBytes: number,
): CheckedEvent {
  const check = topicCheckOf(topic)
  const text = jsonOf(where, 'event', event, topic.name)
  const stored = storedOptionsOf(where, topic, options)
  const checkBody = (bytes: number): Promise<void> | undefined => {
    if (bytes <= maxEventBytes) return runOwnCheck(topic, text, stored)
    const what = `${where}: the event for ${shown(topic.name)} has ${bytes} bytes, and maxEventBytes is ${maxEventBytes}`
    throw txError('TX_EVENT_TOO_LARGE', `${what}: publish a reference to the data instead`)
  }
  const delayMs = stored.atMs === undefined ? 0 : stored.atMs - Date.now()
  const bytes =
    check?.bodyBytes(text, { key: stored.key, delayMs }, stored.headers) ?? Buffer.byteLength(text)
  return { text, stored, pending: typeof bytes === 'number' ? checkBody(bytes) : bytes.then(checkBody) }
}

/** Like `checkEvent` for each item of `publishAll`. An error names the position of its event. */
export function checkEvents(
  where: string,
  topic: EventTopic,
  items: Iterable<PublishOptions & { readonly event: unknown }>,
  maxEventBytes: number,
): readonly CheckedEvent[] {
  if (typeof items !== 'object' || typeof items?.[Symbol.iterator] !== 'function')
    throw invalidOption(where, 'events', items, 'an array or another iterable of objects { event }')

  return Array.from(items, (item, at) => {
    if (!('event' in Object(item))) throw invalidOption(where, `events[${at}]`, item, 'an object { event }')

    const { event, ...options } = item
    const atPosition = (error: unknown): never => {
      throw isFenbuError(error) ? withAdvice(error, `in events[${at}]`) : error
    }
    try {
      const checked = checkEvent(where, topic, event, options, maxEventBytes)
      const pending = checked.pending?.catch(atPosition)
      // If a later event is refused, nothing awaits this check.
      pending?.catch(() => {})
      return { ...checked, pending }
    } catch (error) {
      return atPosition(error)
    }
  })
}

function storedOptionsOf(where: string, topic: EventTopic, options: PublishOptions): StoredOptions {
  checkKnownOptions(where, options, PUBLISH_OPTIONS)
  const nowMs = Date.now()
  const { key, delayMs } = resolveKeyAndDelay(where, options, topic.ordered === true, nowMs)
  if (key !== undefined && UNSTORABLE.test(key)) throw invalidOption(where, 'key', key, STORABLE)

  const headers = options.headers === undefined ? undefined : storedHeadersOf(where, options.headers)
  return {
    ...(key !== undefined && { key }),
    ...(delayMs > 0 && { atMs: nowMs + delayMs }),
    ...(headers && { headers }),
  }
}

/** Calls `topic.checkOutboxEvent` with the event as the relay will read it. */
function runOwnCheck(topic: EventTopic, text: string, stored: StoredOptions): Promise<void> | undefined {
  if (typeof topic.checkOutboxEvent !== 'function') return undefined

  const { atMs, ...options } = stored
  const result = topic.checkOutboxEvent(JSON.parse(text) as never, {
    ...options,
    ...(atMs !== undefined && { at: new Date(atMs) }),
  })
  return isThenable(result) ? Promise.resolve(result) : undefined
}
