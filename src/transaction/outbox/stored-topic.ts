// The column `topic` of an outbox event. Every relay leases events by this column, so a prefix keeps an event from the relays
// that would publish it wrongly. The prefixes begin with the wildcard `#`, because a topic with a wildcard has no events.

import { type EventTopic, hasCustomRoute } from './event-topic.ts'

/** Marks an event with headers. The later events of its key wait behind it. */
const HEADERS_PREFIX = '#.headers.'
/**
 * Marks an event of a topic with a custom route, with or without headers. A relay whose topic of that name has no custom route
 * would publish it to another exchange or with another routing key.
 */
const ROUTE_PREFIX = '#.routed.'

/** The column `topic` of a new event. */
export function storedTopicOf(topic: EventTopic, hasHeaders: boolean): string {
  if (hasCustomRoute(topic)) return `${ROUTE_PREFIX}${topic.name}`
  return hasHeaders ? `${HEADERS_PREFIX}${topic.name}` : topic.name
}

/** Each value that the column has for events of a topic with this name. */
export function storedTopicsNamed(name: string): readonly string[] {
  return [name, `${HEADERS_PREFIX}${name}`, `${ROUTE_PREFIX}${name}`]
}

/**
 * The values of the column whose events the relay of `topic` publishes. One with a custom route also takes the events that were
 * stored before the topic got it: those that have failed for lack of `exchangeType` would otherwise wait forever.
 */
export function relayedTopicsOf(topic: EventTopic): readonly string[] {
  if (hasCustomRoute(topic)) return storedTopicsNamed(topic.name)
  return [topic.name, `${HEADERS_PREFIX}${topic.name}`]
}

/** The name of the topic, from the column `topic` of any event. */
export function topicNameOf(stored: string): string {
  const prefix = [HEADERS_PREFIX, ROUTE_PREFIX].find((each) => stored.startsWith(each))
  return stored.slice(prefix?.length ?? 0)
}

export function withTopicName<Row extends { readonly topic: string }>(row: Row): Row {
  const topic = topicNameOf(row.topic)
  return topic === row.topic ? row : { ...row, topic }
}
