import {
  checkFunction,
  checkKnownOptions,
  checkOptions,
  invalidOption,
  wholeNumberOption,
} from '../../base/index.ts'
import type { ClientCore, Consumer } from './client-core.ts'
import { MessageFormat } from './message-format.ts'
import {
  type ConsumeOptions,
  MESSAGE_OPTIONS,
  type MessageOptions,
  resolveMessageOptions,
  type SendOptions,
} from './message-options.ts'
import { DURATION_MS_MAX, shortText } from './options.ts'
import type { Destination } from './outgoing-message.ts'
import type { MessageHandler } from './queue.ts'
import { durableQueue, type Step } from './topology.ts'

export interface TopicOptions<Event = unknown> extends MessageOptions<Event> {
  /** The topic exchange to use; created if it does not exist. Default `amq.topic`, which every broker has. */
  readonly exchange?: string
}

export interface SubscribeOptions extends ConsumeOptions {
  /**
   * Deletes the subscription and its messages after this time without a consumer, in ms. Meant for temporary
   * subscribers, such as one per process instance. Default: never.
   */
  readonly expiresMs?: number
}

/** A publish/subscribe topic: each subscriber gets a copy of each message. */
export interface Topic<Event> {
  /**
   * Dot-separated words, such as `order.created`. For subscribers, `*` matches one word and `#` any number of words.
   */
  readonly name: string
  /**
   * Resolves when the broker has confirmed every subscriber's copy. Rejects as `Queue.send` does, and with
   * `MQ_NO_ROUTE` if there is no subscription, unless `reliable` is false.
   */
  publish(event: Event, options?: SendOptions): Promise<void>
  /**
   * Subscribes under a name. From then on the subscriber's messages wait in the queue `<topic>:<subscriber>`, also
   * while it has no consumer. Processes that use the same name share its messages. Rejects as `Queue.consume` does.
   */
  subscribe(subscriber: string, handler: MessageHandler<Event>, options?: SubscribeOptions): Promise<Consumer>
}

const EXCHANGE_DEFAULT = 'amq.topic'
const WILDCARD = /(?:^|\.)[*#](?:\.|$)/
/** Bytes reserved for `:` and for the suffix of a derived queue name. */
const SUFFIX_BYTES_MAX = 18

/** Implements `Topic` on a topic exchange, with one bound queue per subscriber. */
export class TopicHandle<Event> implements Topic<Event> {
  readonly name: string
  readonly #core: ClientCore
  readonly #format: MessageFormat
  readonly #destination: Destination
  readonly #where: string

  constructor(core: ClientCore, name: string, options: TopicOptions<Event>) {
    this.#where = `topic ${JSON.stringify(name)}`
    checkKnownOptions(this.#where, options, [...MESSAGE_OPTIONS, 'exchange'])
    this.name = shortText('the name of a topic', name, SUFFIX_BYTES_MAX)
    this.#core = core
    const resolved = resolveMessageOptions(this.#where, options, name)
    this.#format = new MessageFormat(this.#where, resolved, core.stamp)
    const exchange = shortText('exchange', options.exchange ?? EXCHANGE_DEFAULT)
    this.#destination = {
      name: this.#where,
      exchange,
      routingKey: name,
      mandatory: resolved.isReliable,
      // Exchanges named `amq.*` are predeclared, and clients may not declare them.
      steps: exchange.startsWith('amq.') ? [] : [topicExchange(exchange)],
    }
  }

  async publish(event: Event, options?: SendOptions): Promise<void> {
    if (WILDCARD.test(this.name))
      throw invalidOption(
        this.#where,
        'publish',
        this.name,
        'a topic without the wildcards * and #, which only subscribers may use',
      )
    await this.#core.send(this.#destination, this.#format, event, options)
  }

  async subscribe(
    subscriber: string,
    handler: MessageHandler<Event>,
    given: SubscribeOptions = {},
  ): Promise<Consumer> {
    checkFunction(this.#where, 'handler', handler)
    checkOptions(this.#where, given)
    const { expiresMs, ...options } = given
    const queue = shortText(
      'topic and subscriber together',
      `${this.name}:${shortText('subscriber', subscriber)}`,
      SUFFIX_BYTES_MAX,
    )
    const { exchange, routingKey, steps } = this.#destination
    const expires = wholeNumberOption(this.#where, 'expiresMs', expiresMs, 0, 1, DURATION_MS_MAX)
    const args = expires === 0 ? undefined : new Map([['x-expires', expires]])
    const binding: Step = { name: 'queue.bind', fields: { queue, exchange, routingKey } }
    return await this.#core.consume(
      {
        queue,
        declaration: { steps: [...steps, durableQueue(queue, args), binding] },
        handle: async (delivery) => handler((await this.#format.read(delivery)) as Event, delivery),
      },
      options,
    )
  }
}

function topicExchange(exchange: string): Step {
  return { name: 'exchange.declare', fields: { exchange, type: 'topic', durable: true } }
}
