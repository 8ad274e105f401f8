import {
  booleanOption,
  checkKnownOptions,
  checkOptions,
  invalidOption,
  TIMER_MS_MAX,
  wholeNumberOption,
} from '../platform/base/index.ts'
import type { ClientCore, Consumer } from './client-core.ts'
import { Batcher, type BatchHandler, type BatchOptions } from './consuming/batcher.ts'
import { checkedHandler } from './consuming/checked-handler.ts'
import type { JsonForm } from './messages/json-form.ts'
import { type DeliveryHandler, MessageFormat } from './messages/message-format.ts'
import {
  type ConsumeOptions,
  MESSAGE_OPTIONS,
  type MessageOptions,
  resolveMessageOptions,
  type SendOptions,
} from './messages/message-options.ts'
import { shortText } from './options.ts'
import { type Destination, TARGET, type Target } from './publishing/outgoing-message.ts'
import { TOPIC_CHECK, type TopicCheck } from './publishing/topic-check.ts'
import type { MessageHandler } from './queue.ts'
import { DelayLadder } from './topology/delay-ladder.ts'
import { type QueueBinding, resolveBindings } from './topology/exchanges.ts'
import { type LayoutOptions, partitionCount, QueueLayout, type WhenFull } from './topology/queue-layout.ts'
import { SubscriptionClaim } from './topology/subscription-claim.ts'
import { GRACE_MS_MIN, type Lifetime, temporaryDeadQueue } from './topology/temporary-queues.ts'
import { ROUTE_OPTIONS, type RouteOptions, TopicRoute } from './topology/topic-route.ts'

/** Options of a topic. */
export interface TopicOptions<Event = unknown, Received = Event>
  extends MessageOptions<Event, Received>,
    RouteOptions {
  /**
   * Each event needs a `key`, and each subscription that is made through this handle handles the events of one key in order.
   * Default false.
   */
  readonly ordered?: boolean
  /**
   * False lets `publish` succeed while no subscription matches: the broker discards that event, and other events stay
   * persistent. Default: the value of `reliable`.
   */
  readonly requireSubscriber?: boolean
  /** The default for this option of `subscribe`. Publishers need not agree on it. */
  readonly replicated?: boolean
  /** The default for this option of `subscribe`. */
  readonly partitions?: number
}

export interface SubscribeOptions extends ConsumeOptions, LayoutOptions {
  /**
   * Default `dead-letter`. A subscription cannot refuse: that would fail the publisher and stall the delayed events of the
   * other subscribers.
   */
  readonly whenFull?: Exclude<WhenFull, 'refuse'>
  /**
   * Deletes the subscription and its messages after this time without a consumer, in ms. Meant for temporary
   * subscribers, such as one per process instance. Its retry queues expire too. Default: never.
   */
  readonly expiresMs?: number
  /**
   * Only with `expiresMs`: deletes `<queue>.dead` and its messages this long after the last dead letter, in ms, at least 5,000.
   * Default: never.
   */
  readonly deadExpiresMs?: number
  /** Bindings beside the topic's own. They are made again after each reconnect, and never removed. Default none. */
  readonly bindings?: readonly QueueBinding[]
}

/** A publish/subscribe topic: each subscriber gets a copy of each message. `Received` is the type with which it arrives. */
export interface Topic<Event, Received = Event> {
  /**
   * Dot-separated words, such as `order.created`. For subscribers on a topic exchange, `*` matches one word and `#` any number of words.
   */
  readonly name: string
  readonly ordered?: boolean
  /**
   * Resolves when the broker has confirmed every subscriber's copy. Rejects as `Queue.send` does, and with
   * `MQ_NO_ROUTE` if there is no subscription, unless `requireSubscriber` is false. A delayed event goes to the
   * subscriptions that exist when it is due.
   */
  publish(event: Event, options?: SendOptions): Promise<void>
  /**
   * Subscribes under a name. From then on the subscriber's messages wait in the queue `<topic>:<subscriber>`, also
   * while it has no consumer. Processes that use the same name share its messages. Rejects as `Queue.consume` does, and with
   * `MQ_SUBSCRIPTION_CONFLICT` if another topic or subscriber has that queue, or if this client has another handler on it for another route.
   */
  subscribe(
    subscriber: string,
    handler: MessageHandler<Received>,
    options?: SubscribeOptions,
  ): Promise<Consumer<Received>>
  /** As `subscribe`, with several events for each call of the handler. */
  subscribeBatches(
    subscriber: string,
    handler: BatchHandler<Received>,
    options?: SubscribeOptions & BatchOptions,
  ): Promise<Consumer<Received>>
}

/** A topic without a schema or codec, on which each `Date` of an event arrives as a string. */
export type JsonTopic<Event> = Topic<Event, JsonForm<Event>>

/** Bytes reserved for `:` and for the suffix of a derived queue name. */
const SUFFIX_BYTES_MAX = 18
const WHEN_FULL: readonly WhenFull[] = ['dead-letter', 'drop-oldest']

/** Implements `Topic` on an exchange, with one bound queue per subscriber. */
export class TopicHandle<Event> implements Topic<Event> {
  readonly name: string
  readonly ordered: boolean
  /** Undefined if the application has not chosen. */
  readonly #isReplicated: boolean | undefined
  readonly #partitions: number
  readonly #target: Target
  readonly #core: ClientCore
  readonly #format: MessageFormat
  readonly #destination: Destination
  readonly #where: string
  readonly #route: TopicRoute

  constructor(core: ClientCore, name: string, options: TopicOptions<Event>) {
    this.#where = `topic ${JSON.stringify(name)}`
    checkKnownOptions(this.#where, options, [
      ...MESSAGE_OPTIONS,
      ...ROUTE_OPTIONS,
      'ordered',
      'requireSubscriber',
      'replicated',
      'partitions',
    ])
    this.ordered = booleanOption(this.#where, 'ordered', options.ordered, false)
    this.#isReplicated =
      options.replicated === undefined
        ? undefined
        : booleanOption(this.#where, 'replicated', options.replicated, false)
    this.#partitions = partitionCount(this.#where, options.partitions, this.ordered)
    this.name = shortText('the name of a topic', name, SUFFIX_BYTES_MAX)
    this.#core = core
    const resolved = resolveMessageOptions(this.#where, options, name)
    this.#format = new MessageFormat(this.#where, resolved, core.stamp)
    this.#route = new TopicRoute(this.#where, name, options)
    const { exchange, routingKey, steps } = this.#route
    this.#destination = {
      name: this.#where,
      exchange,
      routingKey,
      mandatory: booleanOption(
        this.#where,
        'requireSubscriber',
        options.requireSubscriber,
        resolved.isReliable,
      ),
      steps,
    }
    const ladder = new DelayLadder(this.#route.ladderName, this.#destination)
    this.#target = {
      name: this.#where,
      isOrdered: this.ordered,
      destination: ({ delayMs }) => (delayMs > 0 ? ladder.entry(delayMs) : this.#destination),
    }
    const check: TopicCheck = {
      route: this.#route.identity,
      connectionProblem: () => core.publishing.problem,
      bodyBytes: (json, keyAndDelay, headers) => {
        if (this.#route.hasWildcard) throw this.#wildcardError()
        // Refuses headers that contradict the routing headers.
        this.#route.withRoutingHeaders(headers)
        // Refuses a name that is too long for the queues of a delay.
        this.#target.destination(keyAndDelay)
        return this.#format.bodyBytes(json)
      },
    }
    // Enumerable, so that a wrapper made with `{ ...topic }` keeps them.
    Object.assign(this, { [TOPIC_CHECK]: check, [TARGET]: this.#target })
  }

  publish(event: Event, options?: SendOptions): Promise<void> {
    if (this.#route.hasWildcard) return Promise.reject(this.#wildcardError())
    if (this.#route.arguments.size > 0) return this.#publishWithRoutingHeaders(event, options)
    return this.#core.send(this.#target, this.#format, event, options)
  }

  async #publishWithRoutingHeaders(event: Event, options: SendOptions = {}): Promise<void> {
    checkOptions(this.#where, options)
    const headers = this.#route.withRoutingHeaders(options.headers)
    await this.#core.send(this.#target, this.#format, event, { ...options, headers })
  }

  #wildcardError(): Error {
    const allowed = 'a topic without the wildcards * and #, which only subscribers may use'
    return invalidOption(this.#where, 'publish', this.#route.routingKey, allowed)
  }

  async subscribe(
    subscriber: string,
    handler: MessageHandler<Event>,
    options: SubscribeOptions = {},
  ): Promise<Consumer<Event>> {
    return await this.#subscribe(subscriber, handler, checkedHandler(this.#where, handler), options)
  }

  async subscribeBatches(
    subscriber: string,
    handler: BatchHandler<Event>,
    options: SubscribeOptions & BatchOptions = {},
  ): Promise<Consumer<Event>> {
    const batcher = new Batcher(this.#where, checkedHandler(this.#where, handler), options, this.#core.world)
    return await this.#subscribe(subscriber, handler, batcher.handle, batcher.consumeOptions, batcher)
  }

  async #subscribe(
    subscriber: string,
    ownHandler: MessageHandler<Event> | BatchHandler<Event>,
    handler: DeliveryHandler<Event>,
    given: SubscribeOptions,
    batcher?: Batcher<Event>,
  ): Promise<Consumer<Event>> {
    const where = this.#where
    checkOptions(where, given)
    const {
      expiresMs,
      deadExpiresMs,
      replicated,
      partitions,
      maxLength,
      whenFull,
      keepExpired,
      bindings,
      ...options
    } = given
    const name = shortText(
      'topic and subscriber together',
      `${this.name}:${shortText('subscriber', subscriber)}`,
      SUFFIX_BYTES_MAX,
    )
    const expires = wholeNumberOption(where, 'expiresMs', expiresMs, 0, 1, TIMER_MS_MAX)
    if (expires > 0 && this.ordered)
      throw invalidOption(where, 'expiresMs', expiresMs, 'none, because it is ordered')
    const layout = new QueueLayout(
      {
        where: `subscription ${JSON.stringify(name)}`,
        name,
        isOrdered: this.ordered,
        arguments: new Map(expires === 0 ? [] : [['x-expires', expires]]),
        whenFull: WHEN_FULL,
        onReplicated: this.#core.onReplicated,
      },
      {
        ...given,
        ...(replicated === undefined &&
          this.#isReplicated !== undefined && { replicated: this.#isReplicated }),
        ...(partitions === undefined && this.ordered && { partitions: this.#partitions }),
      },
    )
    const route = this.#route
    // The topic's exchange comes first, so that its refusal leaves no queue behind.
    const exchangeSteps = route.steps.map((step) => ({ ...step, binding: 0 }))
    const { declaration } = layout
    const claim = new SubscriptionClaim({
      exchange: route.exchange,
      topic: this.name,
      selector: route.selector,
      subscriber,
      queue: name,
      isOrdered: this.ordered,
      handler: ownHandler,
    })
    const bindSteps = layout
      .bindSteps([{ ...route, steps: [] }, ...resolveBindings(where, bindings)])
      .map((step, at) => (at === 0 ? { ...step, before: claim.record } : step))
    const lifetime = lifetimeOf(where, expires, deadExpiresMs, layout)
    // A dead-letter queue that exists with other arguments should be refused now, not when the first message fails.
    const deadSteps = temporaryDeadQueue(name, lifetime)?.steps ?? []
    const consumer = await this.#core.consume(
      {
        queue: name,
        declaration: {
          ...declaration,
          steps: [...exchangeSteps, ...deadSteps, ...declaration.steps, ...bindSteps],
        },
        claim,
        layout,
        lifetime,
        batcher,
        handle: (delivery, limit) => this.#format.handle(delivery, handler, limit, batcher !== undefined),
      },
      options,
    )
    return { ...consumer, ...this.#core.deadLetterCalls.methodsOf<Event>(name, this.#format) }
  }
}

/** Returns undefined for a permanent subscription, whose `expiresMs` is 0. Throws `OPTION_INVALID`. */
function lifetimeOf(
  where: string,
  expiresMs: number,
  deadExpiresMs: number | undefined,
  layout: QueueLayout,
): Lifetime | undefined {
  if (deadExpiresMs !== undefined) {
    const invalid = (allowed: string): Error => invalidOption(where, 'deadExpiresMs', deadExpiresMs, allowed)
    wholeNumberOption(where, 'deadExpiresMs', deadExpiresMs, 0, GRACE_MS_MIN, TIMER_MS_MAX)
    if (expiresMs === 0) throw invalid('none, unless expiresMs is given')
    // The broker's own dead letters neither renew the queue nor declare it again, so they would be lost unnoticed.
    if (layout.arguments.has('x-dead-letter-exchange'))
      throw invalid(
        "none with keepExpired or whenFull 'dead-letter'; with maxLength, use whenFull 'drop-oldest'",
      )
  }

  return expiresMs === 0 ? undefined : { expiresMs, isReplicated: layout.isReplicated, deadExpiresMs }
}
