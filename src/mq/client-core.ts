import {
  awaitUndo,
  checkKnownOptions,
  checkOptions,
  subscribed,
  TIMER_MS_MAX,
  wholeNumberOption,
  withTimeout,
} from '../platform/base/index.ts'
import { describedWithStack, log, UserHook, warn, warnUnlessLogging } from '../platform/telemetry/index.ts'
import type { MessageProperties } from '../protocols/amqp/index.ts'
import type { ChannelClient } from './admin/channel-client.ts'
import {
  type ConnectionSetup,
  closedError,
  RecoveringConnection,
} from './connection/recovering-connection.ts'
import type { MqUrl } from './connection/url.ts'
import type { BaseConsumer, BaseConsumerSetup } from './consuming/base-consumer.ts'
import type { Batcher } from './consuming/batcher.ts'
import type { Delivery, MessageContext } from './consuming/delivery.ts'
import { OrderedConsumer } from './consuming/ordered-consumer.ts'
import { QueueConsumer } from './consuming/queue-consumer.ts'
import { DeadLetterCalls } from './dead-letter-calls.ts'
import type { DeadLetterMethods } from './dead-letters.ts'
import { mqClientError } from './errors.ts'
import { HandlerTimeout } from './failures/handler-timeout.ts'
import { IsolationMutex } from './failures/isolation.ts'
import type { Failure } from './failures/retry-policy.ts'
import { type KeyAndDelay, resolveKeyAndDelay } from './messages/key-and-delay.ts'
import { type HandlerLimit, type MessageFormat, NO_OPTIONS, type Stamp } from './messages/message-format.ts'
import { HEADER, withHeaders } from './messages/message-headers.ts'
import {
  type ConsumeOptions,
  type ConsumerKind,
  type ConsumerSize,
  resolveConsumerSize,
  resolveRetryDelays,
  type SendOptions,
} from './messages/message-options.ts'
import { type MessageSpans, messageSpans } from './messages/message-spans.ts'
import type { ResolvedMqClientOptions } from './options.ts'
import type { Target } from './publishing/outgoing-message.ts'
import { Publisher } from './publishing/publisher.ts'
import { IS_VALIDATED } from './publishing/topic-check.ts'
import { RecentSet } from './recent-set.ts'
import { MessageClock } from './testing/message-clock.ts'
import type { ClientActivity } from './testing/test-servers.ts'
import type { QueueLayout } from './topology/queue-layout.ts'
import type { SubscriptionClaim } from './topology/subscription-claim.ts'
import type { Declaration, TopologyLink } from './topology/topology.ts'
import type { MqClientWorld } from './world.ts'

const ON_DEAD = new UserHook('onDead', 'FenbuDeadLetter')

/** A running consumer. Its dead letters can be reached until the client closes. */
export interface Consumer<Body = unknown> extends DeadLetterMethods<Body> {
  readonly queue: string
  /**
   * Starts no more handlers, and leaves the messages to other consumers. Running handlers and batches continue, so a handler
   * may await it. The pause outlasts a reconnect. Rejects with `MQ_CLOSED`, as `resume` and `resize` do.
   */
  pause(): Promise<void>
  /** Takes messages again after `pause`. */
  resume(): Promise<void>
  /**
   * Changes `concurrency` or `prefetch`. A prefetch that is not given follows the concurrency, but not below the last given
   * one. Rejects with `OPTION_…`.
   */
  resize(size: ConsumerSize): Promise<void>
  /**
   * Stops consuming and waits for running handlers. Their signal aborts after the client's `drainTimeoutMs`.
   * Idempotent.
   */
  close(): Promise<void>
  [Symbol.asyncDispose](): Promise<void>
}

/** A consumer as the core starts it. Its queue or topic adds the methods for dead letters. */
export type CoreConsumer = Omit<Consumer, keyof DeadLetterMethods<unknown>>

/** A request by a queue or topic handle to start a consumer. */
export interface ConsumerSetup {
  readonly queue: string
  readonly declaration: Declaration
  readonly layout?: QueueLayout
  /** Present for a subscription to a topic. */
  readonly claim?: SubscriptionClaim
  readonly lifetime?: BaseConsumerSetup['lifetime']
  /** Present if `handle` collects batches. */
  readonly batcher?: Pick<Batcher<unknown>, 'size' | 'timeout' | 'setConcurrency' | 'setFlushing'> | undefined
  /** Calls the application's codec and, unless there is a batcher, its handler through `limit`. */
  readonly handle: (delivery: Delivery, limit: HandlerLimit) => unknown
  /** Called before the application's `onDead` when a message has been dead-lettered. */
  readonly onDeadLetter?: (delivery: Delivery, failure: Failure) => void
  /** True for the consumer of replies. It closes last, because other handlers may be waiting for a reply. */
  readonly isReplyConsumer?: boolean
  readonly timeoutRemedy?: BaseConsumerSetup['timeoutRemedy']
  readonly onInterrupted?: BaseConsumerSetup['onInterrupted']
  readonly onSubscribed?: BaseConsumerSetup['onSubscribed']
}

/** The parts that make a message a request. */
interface OutgoingRequest {
  readonly properties: MessageProperties
  /** Resolves when the reply queue exists. */
  readonly ready: Promise<unknown> | undefined
  /** The requester's timeout, if the message expires with it. */
  readonly timeoutMs?: number
}

/** Minimum number of queues and exchanges for which the client does not repeat a warning. */
const WARNED_MIN = 10_000
const PLAIN: KeyAndDelay = { key: undefined, delayMs: 0 }
const NO_LIMIT: HandlerLimit = (handler) => handler

/** The state that all queue and topic handles of one client share: connections, publisher and consumers. */
export class ClientCore {
  /**
   * Separate from the consumers' connection: a broker that is short of memory or disk stops reading from a connection
   * that publishes, and acknowledgements would be stuck behind the messages (ADR 96).
   */
  readonly publishing: RecoveringConnection
  readonly consuming: RecoveringConnection
  /** The connection of raw channels that the application opens. */
  readonly raw: RecoveringConnection
  readonly publisher: Publisher
  readonly consumers: Set<BaseConsumer> = new Set()
  /** The reply queues of other clients for which the confirm of a reply is overdue. */
  readonly stalledReplyQueues: Set<string> = new Set()
  readonly deadLetterCalls: DeadLetterCalls
  readonly stamp: Stamp
  readonly world: MqClientWorld
  /** Random id of this client; the prefix of its message ids. */
  readonly id: string
  readonly #messageClock: MessageClock
  readonly #options: ResolvedMqClientOptions
  readonly #spans: MessageSpans | undefined = messageSpans()
  readonly #replyConsumers = new Set<BaseConsumer>()
  readonly #batchers = new Map<BaseConsumer, ConsumerSetup['batcher']>()
  /** The subscriptions that have not been closed. */
  readonly #claims = new Map<BaseConsumer, SubscriptionClaim>()
  readonly #isolation = new IsolationMutex()
  /** Replaces the option of this name, in ms. */
  drainTimeoutMs: number | undefined
  #stopping: Promise<void> | undefined
  #closing: Promise<void> | undefined
  #takesReplies = true
  /** Calls of `onDead` that have not ended. Only `settle` of a test server waits for them. */
  #runningHooks = 0
  #hasWarnedOfOneCopy = false

  /** `newClient` creates another client with the same URL and options. */
  constructor(
    url: MqUrl,
    options: ResolvedMqClientOptions,
    world: MqClientWorld,
    newClient: () => ChannelClient,
  ) {
    this.#options = options
    this.world = world
    this.id = Array.from({ length: 4 }, () => world.random.uint32().toString(36)).join('')
    const setup = connectionSetup(url, options)
    this.publishing = new RecoveringConnection(setup, world)
    this.consuming = new RecoveringConnection(setup, world)
    this.raw = new RecoveringConnection(setup, world)
    this.publisher = new Publisher(this.publishing, options, world)
    this.publishing.addListener(this.publisher)
    this.deadLetterCalls = new DeadLetterCalls(newClient, world.timers)

    this.#messageClock = new MessageClock(url, world, () => this.#activity())
    for (const connection of [this.publishing, this.consuming])
      connection.addListener({ opened: () => this.#messageClock.join(), refused: () => {} })

    const idPrefix = `${this.id}-`
    let messages = 0
    this.stamp = {
      application: options.name,
      nextMessageId: () => `${idPrefix}${++messages}`,
      wallMs: () => world.clock.wallMs(),
      skippedMs: () => this.#messageClock.skippedMs,
    }
  }

  /**
   * Encodes and queues the message before it returns, which fixes its content and position. Rejects as `Publisher.send` does, and
   * with `MQ_BODY_INVALID` and `OPTION_…`.
   */
  send(
    target: Target,
    format: MessageFormat,
    value: unknown,
    options: SendOptions = NO_OPTIONS,
    request?: OutgoingRequest,
  ): Promise<void> {
    try {
      const timeoutMs = this.timeoutMs(target.name, options)
      const keyAndDelay =
        options === NO_OPTIONS && !target.isOrdered
          ? PLAIN
          : resolveKeyAndDelay(target.name, options, target.isOrdered, this.stamp.wallMs())
      const isRepeat = options.messageId !== undefined && this.publisher.mayHaveSent(options.messageId)
      const plain = format.properties(
        isRepeat ? { ...options, mayBeDuplicate: true } : options,
        keyAndDelay,
        request?.properties,
      )
      const properties =
        request?.timeoutMs === undefined ? plain : withHeaders(plain, [[HEADER.TIMEOUT, request.timeoutMs]])
      const destination = target.destination(keyAndDelay)
      const body = format.encode(value)
      const envelope = {
        properties: format.propertiesFor(value, body, properties),
        destination,
        body,
        timeoutMs,
        signal: options.signal,
        ready: both(IS_VALIDATED in options ? undefined : format.check(value, body), request?.ready),
      }
      // The publisher may refuse the message before it waits.
      envelope.ready?.catch(() => undefined)
      return this.#spans
        ? this.#spans.sent(envelope, target.destination(PLAIN), (recorded) => this.publisher.send(recorded))
        : this.publisher.send(envelope)
    } catch (error) {
      // Cheaper than an async function, which would add two promises to each message.
      return Promise.reject(error)
    }
  }

  /** Warns, once, if a replicated queue has been declared on a standalone fenbu server. */
  readonly onReplicated = (where: string, { replicas }: TopologyLink): void => {
    if (replicas !== 1 || this.#hasWarnedOfOneCopy) return
    this.#hasWarnedOfOneCopy = true
    warn(
      `${where} has replicated: true, but the broker is a single server, so there is one copy of each message; use a fenbu cluster or a RabbitMQ cluster for more`,
      { type: 'FenbuReplication' },
    )
  }

  timeoutMs(where: string, options: { readonly timeoutMs?: number }): number {
    checkOptions(where, options)
    const { timeoutMs } = options
    return wholeNumberOption(where, 'timeoutMs', timeoutMs, this.#options.sendTimeoutMs, 1, TIMER_MS_MAX)
  }

  /** Resolves once the broker has accepted the consumer. */
  async consume(setup: ConsumerSetup, options: ConsumeOptions = {}): Promise<CoreConsumer> {
    const where = `queue ${JSON.stringify(setup.queue)}`
    const timeoutMs = this.timeoutMs(where, options)
    const retryDelaysMs = resolveRetryDelays(where, options)
    const kind = { isOrdered: Boolean(setup.layout?.partitions.length), batchSize: setup.batcher?.size ?? 1 }
    const size = resolveConsumerSize(where, options, kind)
    const limit = this.#limitHandler(where, setup, options, kind)
    setup.batcher?.setConcurrency(size.concurrency)
    const resolved = {
      ...size,
      concurrency: size.concurrency * kind.batchSize,
      retryDelaysMs,
      isOrdered: kind.isOrdered,
      handle: this.#traced(setup, limit),
    }
    const { signal } = options
    signal?.throwIfAborted()
    // A handler that is still running may make the client's first request.
    if (setup.isReplyConsumer ? !this.#takesReplies : this.#stopping) throw closedError()
    setup.claim?.checkAgainst(this.#claims.values())
    const consumer = this.#consumer(setup, resolved, options.onDead ?? warnOfDead(setup.queue))
    const timedOut = (): never => {
      const problem = this.consuming.link?.topology.problem(setup.declaration)
      if (problem === undefined) throw this.consuming.unreachable(timeoutMs)
      throw mqClientError(
        'MQ_UNREACHABLE',
        `${where}: the consumer did not start within ${timeoutMs} ms: ${problem}`,
      )
    }
    try {
      this.consuming.open()
      await withTimeout(this.world.timers, timeoutMs, consumer.started, timedOut, signal)
    } catch (error) {
      await awaitUndo(this.world.timers, this.#end(consumer))
      throw error
    }
    return this.#handle(where, consumer, kind, { concurrency: size.concurrency, prefetch: options.prefetch })
  }

  get effectiveDrainTimeoutMs(): number {
    return this.drainTimeoutMs ?? this.#options.drainTimeoutMs
  }

  /** All consumers but those of replies. */
  get applicationConsumers(): readonly BaseConsumer[] {
    return [...this.consumers].filter((consumer) => !this.#replyConsumers.has(consumer))
  }

  /** Closes the application's consumers. Publishing and replies to requests keep working. */
  stopConsuming(): Promise<void> {
    this.#stopping ??= this.#endAll(this.applicationConsumers)
    return this.#stopping
  }

  /** Like `stopConsuming`, but does not wait for the broker once the handlers have ended. */
  async finishHandlers(): Promise<void> {
    const stopped = this.stopConsuming()
    const idle = [...this.applicationConsumers].map((consumer) => consumer.whenIdle())
    await Promise.race([stopped, Promise.all(idle)])
  }

  /** Stops the consumers, whose handlers may still publish, then waits for confirms and closes the connections. */
  close(): Promise<void> {
    this.#closing ??= this.#close()
    return this.#closing
  }

  /** `given` holds the current concurrency, and the last prefetch that the application gave. */
  #handle(
    where: string,
    consumer: BaseConsumer,
    kind: ConsumerKind,
    given: { concurrency: number; prefetch: number | undefined },
  ): CoreConsumer {
    const batcher = this.#batchers.get(consumer)
    const close = (): Promise<void> => this.#end(consumer)
    const setPaused = (isPaused: boolean): Promise<void> => {
      batcher?.setFlushing(isPaused)
      return consumer.setPaused(isPaused)
    }
    const resize = async (wanted: ConsumerSize): Promise<void> => {
      checkKnownOptions(where, wanted, kind.isOrdered ? ['concurrency'] : ['concurrency', 'prefetch'])
      const { concurrency, prefetch } = resolveConsumerSize(
        where,
        { ...wanted, concurrency: wanted.concurrency ?? given.concurrency },
        kind,
      )
      Object.assign(given, { concurrency, prefetch: wanted.prefetch ?? given.prefetch })
      batcher?.setConcurrency(concurrency)
      const kept = kind.isOrdered ? (given.prefetch ?? prefetch) : Math.max(prefetch, given.prefetch ?? 0)
      await consumer.resize(concurrency * kind.batchSize, kept)
    }
    return {
      queue: consumer.queue,
      pause: () => setPaused(true),
      resume: () => setPaused(false),
      resize,
      close,
      [Symbol.asyncDispose]: close,
    }
  }

  #consumer(
    setup: ConsumerSetup,
    options: Pick<BaseConsumerSetup, 'concurrency' | 'prefetch' | 'retryDelaysMs' | 'isOrdered' | 'handle'>,
    onDead: (error: unknown, message: MessageContext) => void,
  ): BaseConsumer {
    const onDeadLetter = (delivery: Delivery, failure: Failure): void => {
      const { error } = failure
      setup.onDeadLetter?.(delivery, failure)
      log('message.dead', {
        queue: setup.queue,
        messageId: delivery.messageId,
        attempt: delivery.attempt,
        error,
      })

      this.#runningHooks++
      const result = ON_DEAD.call(() => subscribed(onDead(error, delivery.context)))
      void Promise.allSettled([result]).then(() => this.#runningHooks--)
    }
    const { layout, batcher } = setup
    const all = {
      ...setup,
      ...(layout && { queueArguments: layout.arguments, deadArguments: layout.deadArguments }),
      ...options,
      onDeadLetter,
      countsCrashes: !setup.isReplyConsumer,
    }
    const dependencies = {
      connection: this.consuming,
      publisher: this.publisher,
      isolation: this.#isolation,
      messageClock: this.#messageClock,
      world: this.world,
    }
    const consumer = options.isOrdered
      ? new OrderedConsumer(all, dependencies, layout!.partitions)
      : new QueueConsumer(all, dependencies)
    this.#batchers.set(consumer, batcher)
    if (setup.claim) this.#claims.set(consumer, setup.claim)
    this.consumers.add(consumer)
    if (setup.isReplyConsumer) this.#replyConsumers.add(consumer)
    this.consuming.addListener(consumer)
    return consumer
  }

  /** Applies `handlerTimeoutMs`. A batcher applies it to each batch, so that the wait for the batch does not count. */
  #limitHandler(
    where: string,
    { batcher }: ConsumerSetup,
    { handlerTimeoutMs }: ConsumeOptions,
    { isOrdered }: ConsumerKind,
  ): HandlerLimit {
    if (handlerTimeoutMs === undefined) return NO_LIMIT
    const timeoutMs = wholeNumberOption(where, 'handlerTimeoutMs', handlerTimeoutMs, 0, 1, TIMER_MS_MAX)
    const timeout = new HandlerTimeout(where, timeoutMs, isOrdered, this.world)
    if (batcher) batcher.timeout = timeout
    return timeout.limit
  }

  /** Wraps the handler in a span. Replies get none: they belong to the span of their request. */
  #traced(
    { queue, handle, isReplyConsumer }: ConsumerSetup,
    limit: HandlerLimit,
  ): BaseConsumerSetup['handle'] {
    const spans = this.#spans
    if (spans === undefined || isReplyConsumer) return (delivery) => handle(delivery, limit)
    return (delivery) => spans.handled(queue, delivery, () => handle(delivery, limit))
  }

  #activity(): Omit<ClientActivity, 'retryWaits'> {
    const { waitingMessages, counters } = this.publisher
    const unsubscribed = this.applicationConsumers.filter((consumer) => consumer.isSubscribing)
    const pending = unsubscribed.map(({ queue }) => `a consumer of "${queue}" is not connected`)
    if (waitingMessages > 0) pending.push(`${waitingMessages} sent message(s) are not confirmed`)
    if (this.#runningHooks > 0) pending.push('a call of onDead has not ended')
    return { pending, sent: counters.confirmed + counters.failed }
  }

  async #end(consumer: BaseConsumer): Promise<void> {
    this.#claims.delete(consumer)
    this.#batchers.get(consumer)?.setFlushing(true)
    await consumer.close(this.effectiveDrainTimeoutMs)
    this.#batchers.delete(consumer)
    this.consumers.delete(consumer)
    this.#replyConsumers.delete(consumer)
  }

  async #endAll(consumers: Iterable<BaseConsumer>): Promise<void> {
    await Promise.all([...consumers].map((consumer) => this.#end(consumer)))
  }

  async #close(): Promise<void> {
    const { clock } = this.world
    await this.finishHandlers()
    const idleSinceMs = clock.monotonicMs()
    await this.stopConsuming()
    this.#takesReplies = false
    await Promise.all([this.#endAll(this.#replyConsumers), this.deadLetterCalls.close()])

    // The confirms were already outstanding while the consumers waited for a silent broker.
    const silentMs = this.consuming.link?.closeDeadline.silentMs ?? 0
    const waitedMs = Math.min(silentMs, clock.monotonicMs() - idleSinceMs)
    await this.publisher.close(Math.max(0, this.effectiveDrainTimeoutMs - waitedMs))
    await Promise.all(
      [this.publishing, this.consuming, this.raw].map((connection) => connection.close(silentMs)),
    )
    this.#messageClock.leave()
  }
}

function both(
  a: Promise<unknown> | undefined,
  b: Promise<unknown> | undefined,
): Promise<unknown> | undefined {
  return a && b ? Promise.all([a, b]) : (a ?? b)
}

function connectionSetup(url: MqUrl, options: ResolvedMqClientOptions): ConnectionSetup {
  const { name, tls, heartbeatSeconds, maxUnconfirmedBytes, maxWaitingBytes } = options
  const { user, password, isSecure } = url
  const { mechanisms, channelMax = 0, frameMax = 0 } = url.parameters
  return {
    url,
    handshake: {
      name,
      user,
      password,
      hasCertificate: tls?.cert !== undefined,
      mechanisms,
      heartbeatSeconds,
      hasOtherHosts: url.hosts.length > 1,
      channelMax,
      frameMax,
    },
    tls: isSecure ? (tls ?? {}) : tls,
    // One message may be larger than the confirm window, and framing adds overhead.
    maxUnsentBytes: maxUnconfirmedBytes + 2 * maxWaitingBytes,
    history: { warned: new RecentSet(WARNED_MIN, () => new Set<string>()), hasMetChannelLimit: false },
  }
}

function warnOfDead(queue: string): (error: unknown, message: MessageContext) => void {
  return (error, { messageId = '(without id)' }) => {
    warnUnlessLogging(`message ${messageId} failed and was moved to queue "${queue}.dead"`, {
      type: 'FenbuDeadLetter',
      detail: describedWithStack(error),
    })
  }
}
