import { booleanOption, checkRecord, invalidOption } from '../../platform/base/index.ts'
import { crc32 } from '../../platform/bytes/index.ts'
import { EMPTY_TABLE, type FieldTable } from '../../protocols/amqp/index.ts'
import { isDeliveryHeader, ROUTE_HEADERS, TOPIC_EXCHANGE_DEFAULT } from '../messages/message-headers.ts'
import type { SendOptions } from '../messages/message-options.ts'
import { tableOption } from '../messages/table-option.ts'
import { shortText } from '../options.ts'
import type { TopicCheck } from '../publishing/topic-check.ts'
import {
  type Binding,
  type ExchangeType,
  exchangeSteps,
  exchangeTypeOption,
  routingKeyOption,
  WILDCARD,
} from './exchanges.ts'
import type { Step } from './topology.ts'

/** Options that determine the exchange of a topic, and how it routes the topic's events. */
export interface RouteOptions {
  /** The exchange to use. Default `amq.topic`, which every broker has. */
  readonly exchange?: string
  /** The type of `exchange`. Default `topic`. Each subscription on a fanout exchange gets all messages of that exchange. */
  readonly exchangeType?: ExchangeType
  /**
   * Default true: creates the exchange as a durable one if it does not exist. With false it must exist, with any flags and
   * arguments, and the user needs no configure permission on it. The broker then cannot check `exchangeType`.
   */
  readonly declareExchange?: boolean
  /** The routing key of events and of the bindings of subscriptions. It may be empty. Default: the name of the topic. */
  readonly routingKey?: string
  /**
   * Only for a headers exchange: each event gets these headers, and subscriptions get the messages that have all of them.
   * Default none, with which subscriptions get all messages of the exchange.
   */
  readonly routingHeaders?: Readonly<Record<string, string | number | boolean>>
}

export const ROUTE_OPTIONS: readonly string[] = [
  'exchange',
  'exchangeType',
  'declareExchange',
  'routingKey',
  'routingHeaders',
]

/** The exchange, routing key and headers with which a topic publishes. It is also the binding of the topic's subscriptions. */
export class TopicRoute implements Binding {
  readonly exchange: string
  readonly routingKey: string
  readonly arguments: FieldTable
  readonly steps: readonly Step[]
  /** True if the routing key is a pattern, which only subscribers may use. */
  readonly hasWildcard: boolean
  /** The routing key and headers as JSON; undefined if the name of the topic alone selects its messages. */
  readonly selector: string | undefined
  /** See `TopicCheck.route`. */
  readonly identity: TopicCheck['route']
  /**
   * The prefix of the delay queues. Each topic and route has its own, because RabbitMQ keeps the unroutable events of one in
   * them, where they would stall the others.
   */
  readonly ladderName: string
  readonly #where: string

  /** Throws `OPTION_INVALID`. */
  constructor(where: string, name: string, options: RouteOptions) {
    const exchange = shortText('exchange', options.exchange ?? TOPIC_EXCHANGE_DEFAULT)
    const type = exchangeTypeOption(where, exchange, options.exchangeType) ?? 'topic'
    const isDeclared = booleanOption(where, 'declareExchange', options.declareExchange, true)
    const routingKey = options.routingKey === undefined ? name : routingKeyOption(options.routingKey)
    if (WILDCARD.test(name) && (type !== 'topic' || routingKey !== name)) {
      const reason = type === 'topic' ? 'routingKey replaces it' : `a ${type} exchange has no wildcards`
      throw invalidOption(where, 'the name', name, `one without * and #, because ${reason}`)
    }
    if (type !== 'topic' && WILDCARD.test(routingKey)) {
      const allowed = `one without * and #, because a ${type} exchange has no wildcards`
      throw invalidOption(where, 'routingKey', routingKey, allowed)
    }

    this.#where = where
    this.exchange = exchange
    this.routingKey = routingKey
    this.arguments = routingHeadersOption(where, type, options.routingHeaders)
    this.steps = exchangeSteps(exchange, isDeclared ? type : undefined, 'pass declareExchange: false')
    this.hasWildcard = WILDCARD.test(routingKey)

    const headers = [...this.arguments].sort(([a], [b]) => (a < b ? -1 : 1))
    const isByName = routingKey === name && headers.length === 0
    this.selector = isByName ? undefined : JSON.stringify([routingKey, headers])
    this.identity = { exchange, routingKey, routingHeaders: Object.fromEntries(headers) }
    const suffix = this.selector === undefined ? '' : `.${checksumOf(this.selector)}`
    this.ladderName = `${name}@${exchange}${suffix}`
  }

  /** Adds the routing headers to those of one event. Throws `OPTION_INVALID` if the event has another value for one. */
  withRoutingHeaders(headers: SendOptions['headers'] = {}): NonNullable<SendOptions['headers']> {
    checkRecord(this.#where, 'headers', headers, 'an object that maps names to values')
    for (const [name, value] of this.arguments) {
      const given = Object.hasOwn(headers, name) ? headers[name] : undefined
      if (given === undefined || given === value) continue
      const allowed = `none, or ${JSON.stringify(value)} as in routingHeaders`
      throw invalidOption(this.#where, `headers.${name}`, given, allowed)
    }
    return { ...headers, ...Object.fromEntries(this.arguments) }
  }
}

function checksumOf(text: string): string {
  return crc32(new TextEncoder().encode(text)).toString(16).padStart(8, '0')
}

function routingHeadersOption(where: string, type: ExchangeType, given: unknown): FieldTable {
  if (given === undefined) return EMPTY_TABLE
  if (type !== 'headers')
    throw invalidOption(where, 'routingHeaders', given, "none, unless it has { exchangeType: 'headers' }")

  const headers = tableOption(where, 'routingHeaders', given)
  for (const [name, value] of headers) {
    // A headers exchange skips names that begin with `x-`, and the client removes or rewrites the others.
    if (name.startsWith('x-') || ROUTE_HEADERS.includes(name) || isDeliveryHeader(name)) {
      const allowed =
        "one that does not begin with x- and is not CC, BCC or fenbu's; for x-match use a queue with bindings"
      throw invalidOption(where, 'a name in routingHeaders', name, allowed)
    }
    if (typeof value !== 'string' && typeof value !== 'boolean' && !Number.isFinite(value))
      throw invalidOption(where, `routingHeaders.${name}`, value, 'a string, a finite number or a boolean')
  }
  return headers
}
