import { checkOptions, shownError, wholeNumberOption } from '../../base/index.ts'
import type { FieldTable, MessageProperties } from '../core/index.ts'
import type { Delivery, MessageContext } from './delivery.ts'
import { IsolationMutex } from './isolation.ts'
import { type MessageFormat, NO_OPTIONS, type Stamp } from './message-format.ts'
import {
  type ConsumeOptions,
  type ResolvedConsumeOptions,
  resolveConsumeOptions,
  type SendOptions,
} from './message-options.ts'
import { type MessageSpans, messageSpans } from './message-spans.ts'
import { DURATION_MS_MAX, type ResolvedMqClientOptions } from './options.ts'
import type { Destination } from './outgoing-message.ts'
import { Publisher } from './publisher.ts'
import { QueueConsumer } from './queue-consumer.ts'
import { type ConnectionSetup, closedError, RecoveringConnection } from './recovering-connection.ts'
import type { Declaration } from './topology.ts'
import type { MqUrl } from './url.ts'
import type { MqClientWorld } from './world.ts'

/** A running consumer. */
export interface Consumer {
  readonly queue: string
  /**
   * Stops consuming and waits for running handlers. Their signal aborts after the client's `drainTimeoutMs`.
   * Idempotent.
   */
  close(): Promise<void>
  [Symbol.asyncDispose](): Promise<void>
}

/** A request by a queue or topic handle to start a consumer. */
export interface ConsumerSetup {
  readonly queue: string
  readonly declaration: Declaration
  readonly queueArguments?: FieldTable
  readonly handle: (delivery: Delivery) => Promise<unknown>
  /** Called before the application's `onDead` when a message has been dead-lettered. */
  readonly onDeadLetter?: (delivery: Delivery, error: unknown) => void
  /** True for the consumer of replies. It closes last, because other handlers may be waiting for a reply. */
  readonly isReplyConsumer?: boolean
}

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
  readonly consumers: Set<QueueConsumer> = new Set()
  readonly stamp: Stamp
  readonly world: MqClientWorld
  /** Random id of this client; the prefix of its message ids. */
  readonly id: string
  readonly #options: ResolvedMqClientOptions
  readonly #spans: MessageSpans | undefined = messageSpans()
  readonly #replyConsumers = new Set<QueueConsumer>()
  readonly #isolation = new IsolationMutex()
  #stopping: Promise<void> | undefined
  #closing: Promise<void> | undefined
  #takesReplies = true

  constructor(url: MqUrl, options: ResolvedMqClientOptions, world: MqClientWorld) {
    this.#options = options
    this.world = world
    this.id = Array.from({ length: 4 }, () => world.random.uint32().toString(36)).join('')
    const setup = connectionSetup(url, options)
    this.publishing = new RecoveringConnection(setup, world)
    this.consuming = new RecoveringConnection(setup, world)
    this.raw = new RecoveringConnection(setup, world)
    this.publisher = new Publisher(this.publishing, options, world)
    this.publishing.addListener(this.publisher)
    let messages = 0
    this.stamp = {
      application: options.name,
      nextMessageId: () => `${this.id}-${++messages}`,
      wallMs: () => world.clock.wallMs(),
    }
  }

  /** Rejects as `Publisher.send` does, and with `MQ_BODY_INVALID` and `OPTION_…`. */
  async send(
    destination: Destination,
    format: MessageFormat,
    value: unknown,
    options: SendOptions = NO_OPTIONS,
    more?: MessageProperties,
  ): Promise<void> {
    const timeoutMs = this.timeoutMs(destination.name, options)
    // Without a schema nothing is awaited before the message is queued, which preserves the order of calls.
    if (format.hasSchema) await format.check(value)
    const properties = format.properties(options, more)
    const envelope = {
      destination,
      properties,
      body: format.encode(value),
      timeoutMs,
      signal: options.signal,
    }
    if (this.#spans) await this.#spans.sent(envelope, (recorded) => this.publisher.send(recorded))
    else await this.publisher.send(envelope)
  }

  timeoutMs(where: string, options: { readonly timeoutMs?: number }): number {
    checkOptions(where, options)
    const { timeoutMs } = options
    return wholeNumberOption(where, 'timeoutMs', timeoutMs, this.#options.sendTimeoutMs, 1, DURATION_MS_MAX)
  }

  /** Resolves once the broker has accepted the consumer. */
  async consume(setup: ConsumerSetup, options: ConsumeOptions = {}): Promise<Consumer> {
    const where = `queue ${JSON.stringify(setup.queue)}`
    const timeoutMs = this.timeoutMs(where, options)
    const resolved = resolveConsumeOptions(where, options)
    const { signal } = options
    signal?.throwIfAborted()
    // A handler that is still running may make the client's first request.
    if (setup.isReplyConsumer ? !this.#takesReplies : this.#stopping) throw closedError()
    const consumer = this.#consumer(setup, resolved, options.onDead ?? warnOfDead(setup.queue))
    const onAbort = (): void => consumer.refused(signal?.reason)
    const late = (): void => consumer.refused(this.consuming.unreachable(timeoutMs))
    const timer = this.world.timers.after(timeoutMs, late)
    signal?.addEventListener('abort', onAbort, { once: true })
    try {
      this.consuming.open()
      await consumer.started
    } catch (error) {
      await this.#end(consumer)
      throw error
    } finally {
      timer.cancel()
      signal?.removeEventListener('abort', onAbort)
    }
    const close = (): Promise<void> => this.#end(consumer)
    return { queue: setup.queue, close, [Symbol.asyncDispose]: close }
  }

  /** Closes the application's consumers. Publishing and replies to requests keep working. */
  stopConsuming(): Promise<void> {
    this.#stopping ??= this.#endAll(
      [...this.consumers].filter((consumer) => !this.#replyConsumers.has(consumer)),
    )
    return this.#stopping
  }

  /** Stops the consumers, whose handlers may still publish, then waits for confirms and closes the connections. */
  close(): Promise<void> {
    this.#closing ??= this.#close()
    return this.#closing
  }

  #consumer(
    setup: ConsumerSetup,
    options: ResolvedConsumeOptions,
    onDead: (error: unknown, message: MessageContext) => void,
  ): QueueConsumer {
    const onDeadLetter = (delivery: Delivery, error: unknown): void => {
      setup.onDeadLetter?.(delivery, error)
      try {
        onDead(error, delivery)
      } catch (failure) {
        process.emitWarning(`onDead failed: ${shownError(failure)}`, { type: 'FenbuDeadLetter' })
      }
    }
    const all = {
      ...setup,
      ...options,
      onDeadLetter,
      handle: this.#traced(setup),
      countsCrashes: !setup.isReplyConsumer,
    }
    const consumer = new QueueConsumer(all, {
      connection: this.consuming,
      publisher: this.publisher,
      isolation: this.#isolation,
      world: this.world,
    })
    this.consumers.add(consumer)
    if (setup.isReplyConsumer) this.#replyConsumers.add(consumer)
    this.consuming.addListener(consumer)
    return consumer
  }

  /** Wraps the handler in a span. Replies get none: they belong to the span of their request. */
  #traced({ queue, handle, isReplyConsumer }: ConsumerSetup): ConsumerSetup['handle'] {
    const spans = this.#spans
    if (spans === undefined || isReplyConsumer) return handle
    return (delivery) => spans.handled(queue, delivery, () => handle(delivery))
  }

  async #end(consumer: QueueConsumer): Promise<void> {
    await consumer.close(this.#options.drainTimeoutMs)
    this.consumers.delete(consumer)
    this.#replyConsumers.delete(consumer)
  }

  async #endAll(consumers: Iterable<QueueConsumer>): Promise<void> {
    await Promise.all([...consumers].map((consumer) => this.#end(consumer)))
  }

  async #close(): Promise<void> {
    await this.stopConsuming()
    this.#takesReplies = false
    await this.#endAll(this.#replyConsumers)
    await this.publisher.close(this.#options.drainTimeoutMs)
    await Promise.all([this.publishing, this.consuming, this.raw].map((connection) => connection.close()))
  }
}

function connectionSetup(url: MqUrl, options: ResolvedMqClientOptions): ConnectionSetup {
  const { name, tls, heartbeatSeconds, reconnectDelayMsMax, maxUnconfirmedBytes, maxWaitingBytes } = options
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
      channelMax,
      frameMax,
    },
    tls: isSecure ? (tls ?? {}) : tls,
    reconnectDelayMsMax,
    // One message may be larger than the confirm window, and framing adds overhead.
    maxUnsentBytes: maxUnconfirmedBytes + 2 * maxWaitingBytes,
  }
}

function warnOfDead(queue: string): (error: unknown, message: MessageContext) => void {
  return (error, { messageId = '(without id)' }) =>
    process.emitWarning(`message ${messageId} failed and was moved to queue "${queue}.dead"`, {
      type: 'FenbuDeadLetter',
      detail: shownError(error),
    })
}
