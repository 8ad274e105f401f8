import { checkOptions, shownError, wholeNumberOption } from '../../base/index.ts'
import type { FieldTable, MessageProperties } from '../core/index.ts'
import { Consumption } from './consumption.ts'
import type { Delivery, MessageContext } from './delivery.ts'
import { IsolationMutex } from './isolation.ts'
import { closedError, Line, type LineSetup } from './line.ts'
import { type MessageForm, NO_OPTIONS, type Stamp } from './message-form.ts'
import {
  type ConsumeOptions,
  type ResolvedConsumeOptions,
  resolveConsumeOptions,
  type SendOptions,
} from './message-options.ts'
import { type MessageSpans, messageSpans } from './message-spans.ts'
import { DURATION_MS_MAX, type ResolvedMqClientOptions } from './options.ts'
import { Outbox } from './outbox.ts'
import type { Destination } from './outgoing.ts'
import type { Declaration } from './topology.ts'
import type { MqUrl } from './url.ts'
import type { MqClientWorld } from './world.ts'

/** A handler of messages that goes on until it is closed. */
export interface Consumer {
  readonly queue: string
  /**
   * Takes no more messages; handlers under way finish, and are told to stop after `drainTimeoutMs` of the client.
   * Closing twice is fine.
   */
  close(): Promise<void>
  [Symbol.asyncDispose](): Promise<void>
}

/** What queues and topics ask of their client. */
export interface ConsumerSetup {
  readonly queue: string
  readonly declaration: Declaration
  readonly queueArguments?: FieldTable
  readonly handle: (delivery: Delivery) => Promise<unknown>
  /** Told before the application when there will be no other attempt. */
  readonly gaveUp?: (delivery: Delivery, error: unknown) => void
  /** Handlers of others wait for its messages: it is closed when they are done. */
  readonly closesLast?: boolean
}

/** What stands behind the handles of one client: connections, messages on their way, consumers. */
export class Post {
  /**
   * Apart from those of consumers: a broker that is short of memory or disk takes nothing from a connection that
   * publishes, and acknowledgements would be stuck with the messages (ADR 96).
   */
  readonly publishing: Line
  readonly consuming: Line
  /** Of channels in the hands of the application. */
  readonly raw: Line
  readonly outbox: Outbox
  readonly consumptions: Set<Consumption> = new Set()
  readonly stamp: Stamp
  readonly world: MqClientWorld
  /** Random, the same for the life of the client. */
  readonly id: string
  readonly #options: ResolvedMqClientOptions
  readonly #spans: MessageSpans | undefined = messageSpans()
  readonly #last = new Set<Consumption>()
  readonly #isolation = new IsolationMutex()
  #stopping: Promise<void> | undefined
  #closing: Promise<void> | undefined
  #takesReplies = true

  constructor(url: MqUrl, options: ResolvedMqClientOptions, world: MqClientWorld) {
    this.#options = options
    this.world = world
    this.id = Array.from({ length: 4 }, () => world.random.uint32().toString(36)).join('')
    const setup = lineSetup(url, options)
    this.publishing = new Line(setup, world)
    this.consuming = new Line(setup, world)
    this.raw = new Line(setup, world)
    this.outbox = new Outbox(this.publishing, options, world)
    this.publishing.join(this.outbox)
    let messages = 0
    this.stamp = {
      application: options.name,
      nextMessageId: () => `${this.id}-${++messages}`,
      wallMs: () => world.clock.wallMs(),
    }
  }

  /** Rejects as `Outbox.send`, and with `MQ_BODY_INVALID` and `OPTION_…`. */
  async send(
    destination: Destination,
    form: MessageForm,
    value: unknown,
    options: SendOptions = NO_OPTIONS,
    more?: MessageProperties,
  ): Promise<void> {
    const timeoutMs = this.timeoutMs(destination.name, options)
    // Without a schema the message is on its way when this returns, which keeps the order.
    if (form.hasSchema) await form.check(value)
    const properties = form.properties(options, more)
    const letter = { destination, properties, body: form.encode(value), timeoutMs, signal: options.signal }
    if (this.#spans) await this.#spans.sent(letter, (recorded) => this.outbox.send(recorded))
    else await this.outbox.send(letter)
  }

  timeoutMs(where: string, options: { readonly timeoutMs?: number }): number {
    checkOptions(where, options)
    const { timeoutMs } = options
    return wholeNumberOption(where, 'timeoutMs', timeoutMs, this.#options.sendTimeoutMs, 1, DURATION_MS_MAX)
  }

  /** Resolves once the broker has let the consumer in. */
  async consume(setup: ConsumerSetup, options: ConsumeOptions = {}): Promise<Consumer> {
    const where = `queue ${JSON.stringify(setup.queue)}`
    const timeoutMs = this.timeoutMs(where, options)
    const resolved = resolveConsumeOptions(where, options)
    const { signal } = options
    signal?.throwIfAborted()
    // A handler that is still running may make the client's first request.
    if (setup.closesLast ? !this.#takesReplies : this.#stopping) throw closedError()
    const consumption = this.#consumption(setup, resolved, options.onDead ?? warnOfDead(setup.queue))
    const onAbort = (): void => consumption.refused(signal?.reason)
    const late = (): void => consumption.refused(this.consuming.unreachable(timeoutMs))
    const timer = this.world.timers.after(timeoutMs, late)
    signal?.addEventListener('abort', onAbort, { once: true })
    try {
      this.consuming.open()
      await consumption.started
    } catch (error) {
      await this.#end(consumption)
      throw error
    } finally {
      timer.cancel()
      signal?.removeEventListener('abort', onAbort)
    }
    const close = (): Promise<void> => this.#end(consumption)
    return { queue: setup.queue, close, [Symbol.asyncDispose]: close }
  }

  /** Closes the application's consumers. Publishing and replies to requests keep working. */
  stopConsuming(): Promise<void> {
    this.#stopping ??= this.#endAll(
      [...this.consumptions].filter((consumption) => !this.#last.has(consumption)),
    )
    return this.#stopping
  }

  /** From the outside in: no more messages come, handlers finish and may still send, what was sent becomes safe. */
  close(): Promise<void> {
    this.#closing ??= this.#close()
    return this.#closing
  }

  #consumption(
    setup: ConsumerSetup,
    options: ResolvedConsumeOptions,
    onDead: (error: unknown, message: MessageContext) => void,
  ): Consumption {
    const gaveUp = (delivery: Delivery, error: unknown): void => {
      setup.gaveUp?.(delivery, error)
      try {
        onDead(error, delivery)
      } catch (failure) {
        process.emitWarning(`onDead failed: ${shownError(failure)}`, { type: 'FenbuDeadLetter' })
      }
    }
    const all = {
      ...setup,
      ...options,
      gaveUp,
      handle: this.#recorded(setup),
      countsCrashes: !setup.closesLast,
    }
    const consumption = new Consumption(all, {
      line: this.consuming,
      outbox: this.outbox,
      isolation: this.#isolation,
      world: this.world,
    })
    this.consumptions.add(consumption)
    if (setup.closesLast) this.#last.add(consumption)
    this.consuming.join(consumption)
    return consumption
  }

  /** Replies are a part of the requests that wait for them. */
  #recorded({ queue, handle, closesLast }: ConsumerSetup): ConsumerSetup['handle'] {
    const spans = this.#spans
    if (spans === undefined || closesLast) return handle
    return (delivery) => spans.handled(queue, delivery, () => handle(delivery))
  }

  async #end(consumption: Consumption): Promise<void> {
    await consumption.close(this.#options.drainTimeoutMs)
    this.consumptions.delete(consumption)
    this.#last.delete(consumption)
  }

  async #endAll(consumptions: Iterable<Consumption>): Promise<void> {
    await Promise.all([...consumptions].map((consumption) => this.#end(consumption)))
  }

  async #close(): Promise<void> {
    await this.stopConsuming()
    this.#takesReplies = false
    await this.#endAll(this.#last)
    await this.outbox.close(this.#options.drainTimeoutMs)
    await Promise.all([this.publishing, this.consuming, this.raw].map((line) => line.close()))
  }
}

function lineSetup(url: MqUrl, options: ResolvedMqClientOptions): LineSetup {
  const { name, tls, heartbeatSeconds, reconnectDelayMsMax, maxUnconfirmedBytes, maxWaitingBytes } = options
  const { user, password, isSecure } = url
  const { mechanisms, channelMax = 0, frameMax = 0 } = url.parameters
  return {
    url,
    introduction: {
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
    // One message may be larger than the window, and each has frames around it.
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
