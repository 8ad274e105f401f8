// The column `destination`: a JSON object whose text is the same in every process that may publish the event. It has no URL,
// because the processes of one service can reach their broker by different addresses.
import { invalidOption, optionError, shown } from '../../platform/base/index.ts'
import { type EventTopic, topicCheckOf } from './event-topic.ts'
import { queueTopicName } from './queue-topic.ts'

type Destination =
  | { readonly queue: string }
  | { readonly topic: string; readonly service: string }
  | {
      readonly topic: string
      readonly exchange: string
      /** Default: the name of the topic. */
      readonly routingKey?: string
      readonly routingHeaders?: Readonly<Record<string, unknown>>
    }

/** A topic, with the destination under which its events are stored. */
export interface RoutedTopic {
  readonly topic: EventTopic
  readonly destination: string
}

/** The members of each kind of destination, sorted. */
const SHAPES = /^(?:queue|service,topic|exchange,(?:routingHeaders,)?(?:routingKey,)?topic)$/

/** Returns the topics by name. Throws `OPTION_INVALID` if one needs the name of the service, and has none. */
export function routeTopics(
  where: string,
  topics: readonly EventTopic[],
  service: string | undefined,
): ReadonlyMap<string, RoutedTopic> {
  const destinationOf = (topic: EventTopic): Destination => {
    const route = topicCheckOf(topic)?.route
    if (route !== undefined) return 'queue' in route ? route : { topic: topic.name, ...route }
    if (service !== undefined) return { topic: topic.name, service }

    const text = `${where}: fenbu cannot tell where the topic ${shown(topic.name)} publishes, so the relay of another service could take its events: add the option service: 'NAME', with the same name in all processes of this service`
    throw optionError('OPTION_INVALID', text)
  }
  return new Map(topics.map((topic) => [topic.name, { topic, destination: textOf(destinationOf(topic)) }]))
}

/** Returns the stored text of a destination that an operator has written. Throws `OPTION_INVALID`. */
export function parseDestination(where: string, name: string, text: string): string {
  const given = objectIn(text)
  const hasType = ([member, value]: [string, unknown]): boolean =>
    member === 'routingHeaders' ? value?.constructor === Object : typeof value === 'string'
  if (given && SHAPES.test(Object.keys(given).sort().join()) && Object.entries(given).every(hasType))
    return textOf(given as Destination)

  const allowed =
    '{"queue":…}, {"topic":…,"service":…}, or {"topic":…,"exchange":…} with an optional "routingKey" and "routingHeaders"'
  throw invalidOption(where, name, text, allowed)
}

/** The name of the topic of a destination. Undefined for any other text. */
export function topicNameIn(destination: string): string | undefined {
  const { queue, topic } = objectIn(destination) ?? {}
  if (typeof queue === 'string') return queueTopicName(queue)
  return typeof topic === 'string' ? topic : undefined
}

/** Relays compare the text, so the members have a fixed order, and defaults are left out. */
function textOf(destination: Destination): string {
  if ('queue' in destination) return JSON.stringify({ queue: destination.queue })

  const { topic } = destination
  if ('service' in destination) return JSON.stringify({ topic, service: destination.service })

  const { exchange, routingKey = topic, routingHeaders = {} } = destination
  const headers = Object.entries(routingHeaders).sort(([a], [b]) => (a < b ? -1 : 1))
  return JSON.stringify({
    topic,
    exchange,
    ...(routingKey !== topic && { routingKey }),
    ...(headers.length > 0 && { routingHeaders: Object.fromEntries(headers) }),
  })
}

function objectIn(text: string): Readonly<Record<string, unknown>> | undefined {
  try {
    return Object(JSON.parse(text))
  } catch {
    return undefined
  }
}
