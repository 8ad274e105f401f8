import { AsyncResource } from 'node:async_hooks'
import { setMaxListeners } from 'node:events'
import type { FenbuError, Timer } from '../../base/index.ts'
import { type FieldTable, mqError } from '../core/index.ts'
import type { BrokerLink } from './broker-link.ts'
import type { Channel } from './channel.ts'
import { Delivery, type DeliverySource } from './delivery.ts'
import {
  type ConsumerCounters,
  type ConsumerDependencies,
  DeliveryProcessor,
  type ProcessorSetup,
} from './delivery-processor.ts'
import { mqClientError } from './errors.ts'
import { type ConnectionListener, closedError, type RecoveringConnection } from './recovering-connection.ts'
import type { Declaration } from './topology.ts'
import type { MqClientWorld } from './world.ts'

export interface QueueConsumerSetup extends ProcessorSetup {
  /** The queue, exchange and binding to declare before consuming. */
  readonly declaration: Declaration
  /** Arguments that the application declares the queue with, if any. */
  readonly queueArguments?: FieldTable
  /** Maximum number of unacknowledged deliveries (`basic.qos`). */
  readonly prefetch: number
}

/** Delay before consuming again after the broker closed the channel or refused the consumer, in ms. */
const RESUBSCRIBE_DELAY_MS = 1_000
/** Time that `close` allows for copies and markers after the handlers have finished or were abandoned, in ms. */
const SETTLE_TIMEOUT_MS = 2_000
/** Number of held messages from which the consumer asks for no more. */
const HELD_MAX = 1_000
/** Default `x-delivery-limit` of quorum queues since RabbitMQ 4.0. */
const DELIVERY_LIMIT_DEFAULT = 20
/** Handlers run outside the async context (call, transaction) in which the connection happened to be opened. */
const HANDLERS = new AsyncResource('FenbuHandlers')

/**
 * The subscription to one queue. It consumes again after every reconnect, buffers prefetched deliveries and limits
 * concurrency; `DeliveryProcessor` runs the handler and settles each delivery.
 */
export class QueueConsumer implements ConnectionListener {
  readonly queue: string
  /** Settles with the first attempt to consume. */
  readonly started: Promise<void>
  readonly #setup: QueueConsumerSetup
  readonly #connection: RecoveringConnection
  readonly #world: MqClientWorld
  readonly #processor: DeliveryProcessor
  /** Prefetched deliveries that wait for a free slot. */
  #ready: Delivery[] = []
  #running = 0
  #requeueing = 0
  #channel: Channel | undefined
  #tag = 'fenbu'
  #renewals = 0
  /** Aborts the handlers of the current channel. */
  #handlers = new AbortController()
  #problem: FenbuError | undefined
  #resubscribeTimer: Timer | undefined
  #closing: Promise<void> | undefined
  #idle: (() => void) | undefined
  #started!: (error?: unknown) => void

  constructor(setup: QueueConsumerSetup, dependencies: ConsumerDependencies) {
    this.queue = setup.queue
    this.#setup = setup
    this.#connection = dependencies.connection
    this.#world = dependencies.world
    this.#processor = new DeliveryProcessor(setup, dependencies, () => this.#renewCredit())
    this.started = new Promise((resolve, reject) => {
      this.#started = (error) => (error === undefined ? resolve() : reject(error))
    })
    this.started.catch(() => undefined)
  }

  get counters(): ConsumerCounters {
    return this.#processor.counters
  }

  get running(): number {
    return this.#running
  }

  /** The reason why messages are not received or not settled; undefined if there is none. */
  get problem(): string | undefined {
    if (this.#problem) return this.#problem.message
    if (this.#channel?.isOpen) return this.#processor.problem
    return this.#connection.problem ? `not connected: ${this.#connection.problem}` : 'not connected'
  }

  /** Starts no more handlers and waits for the running ones; after `timeoutMs` their signal aborts. Idempotent. */
  close(timeoutMs: number): Promise<void> {
    this.#closing ??= this.#close(timeoutMs)
    return this.#closing
  }

  opened(link: BrokerLink): void {
    this.#subscribe(link).then(
      () => this.#started(),
      (error: FenbuError) => this.#resubscribeLater(link, error),
    )
  }

  refused(reason: FenbuError): void {
    this.#problem = reason
    this.#started(reason)
  }

  async #close(timeoutMs: number): Promise<void> {
    this.#processor.stop()
    this.#connection.removeListener(this)
    this.#resubscribeTimer?.cancel()
    this.#started(closedError())
    const channel = this.#channel
    // Cancel first, or the broker would deliver the requeued messages here again.
    if (channel?.isOpen) await channel.call('basic.cancel', { consumerTag: this.#tag }).catch(() => undefined)
    for (const delivery of this.#ready.splice(0)) delivery.requeue()
    await this.#drain(timeoutMs)
    this.#processor.abandonAll()
    if (this.#running > 0) this.#handlers.abort(closedError())
    await this.#drain(SETTLE_TIMEOUT_MS)
    await channel?.close()
  }

  async #subscribe(link: BrokerLink): Promise<void> {
    // The queue may have been deleted since it was last declared.
    link.topology.forget(this.#setup.declaration)
    await link.topology.declare(this.#setup.declaration)
    const [handlers, closed] = [new AbortController(), new AbortController()]
    // Every delivery of the channel may listen.
    setMaxListeners(0, handlers.signal, closed.signal)
    const channel: Channel = await link.channel({
      message: (message) => this.#received(new Delivery(message, source, this.#world.clock.monotonicMs())),
      cancelled: () => {
        // The queue was deleted or moved to another node.
        link.topology.forget(this.#setup.declaration)
        void channel.close()
      },
      closed: (reason) => {
        this.#processor.channelClosed(handlers.signal, reason)
        const what = `${this.queue}: the channel closed, and the broker redelivers the message: ${reason.message}`
        for (const one of [handlers, closed]) one.abort(mqClientError('MQ_CONNECTION_LOST', what))
        this.#ready = this.#ready.filter((delivery) => delivery.canSettle)
        this.#resubscribeLater(link, reason)
      },
    })
    const source: DeliverySource = { channel, signal: handlers.signal, channelClosed: closed.signal }
    this.#channel = channel
    this.#handlers = handlers
    await channel.call('basic.qos', { prefetchCount: this.#setup.prefetch })
    await channel.call('basic.consume', { queue: this.queue, consumerTag: this.#tag })
    this.#problem = undefined
    if (this.#closing) await channel.close()
  }

  /** The connection is open, but the broker closed the channel or refused the consumer. */
  #resubscribeLater(link: BrokerLink, reason: FenbuError): void {
    if (link.isClosed || this.#closing) return
    this.#problem = reason
    this.#started(reason)
    this.#resubscribeTimer ??= this.#world.timers.after(RESUBSCRIBE_DELAY_MS, () => {
      this.#resubscribeTimer = undefined
      if (!link.isClosed && !this.#closing) this.opened(link)
    })
  }

  /**
   * Held messages count against the prefetch limit. When they fill it, a new consumer on the same channel gets a new
   * allowance, while the held messages stay unacknowledged.
   */
  #renewCredit(): void {
    const channel = this.#channel
    const { held } = this.#processor
    const blocking = held.filter(
      (one) => one.canSettle && one.message.method.fields.consumerTag === this.#tag,
    )
    if (this.#closing || blocking.length < this.#setup.prefetch || held.length >= HELD_MAX) return
    // A failure closes the channel, which is handled there.
    channel?.call('basic.cancel', { consumerTag: this.#tag }).catch(() => undefined)
    this.#tag = `fenbu-${++this.#renewals}`
    channel?.call('basic.consume', { queue: this.queue, consumerTag: this.#tag }).catch(() => undefined)
  }

  #received(delivery: Delivery): void {
    const { prefetch, queueArguments } = this.#setup
    if (this.#ready.length >= prefetch)
      throw mqError(
        'MQ_UNEXPECTED_FRAME',
        `queue "${this.queue}": the broker delivered more messages than the prefetch limit of ${prefetch}`,
      )
    if (!this.#closing && isNearDeliveryLimit(delivery, queueArguments)) void this.#requeue(delivery)
    else this.#enqueue(delivery)
  }

  /** Replaces the message with a fresh copy before the broker's delivery limit drops it. */
  async #requeue(delivery: Delivery): Promise<void> {
    this.#requeueing++
    if (!(await this.#processor.requeue(delivery)) && delivery.canSettle) this.#enqueue(delivery)
    this.#requeueing--
    this.#idle?.()
  }

  #enqueue(delivery: Delivery): void {
    if (this.#closing) delivery.requeue()
    else {
      this.#ready.push(delivery)
      this.#dispatch()
    }
  }

  #dispatch(): void {
    while (!this.#closing && this.#running < this.#setup.concurrency) {
      const delivery = this.#ready.shift()
      if (delivery === undefined) return
      this.#running++
      void HANDLERS.runInAsyncScope(this.#processor.process, this.#processor, delivery).finally(() => {
        this.#running--
        this.#idle?.()
        this.#dispatch()
      })
    }
  }

  /** Resolves when no delivery is being processed, or after `timeoutMs`. */
  #drain(timeoutMs: number): Promise<void> {
    return new Promise((resolve) => {
      const timer = this.#world.timers.after(timeoutMs, resolve)
      this.#idle = () => {
        if (this.#running + this.#requeueing > 0) return
        timer.cancel()
        resolve()
      }
      this.#idle()
    })
  }
}

/** True if the message has used half of its queue's delivery limit; the other half allows for failed republishing. */
function isNearDeliveryLimit({ message }: Delivery, queueArguments: FieldTable | undefined): boolean {
  if (!message.method.fields.redelivered || message.undecodable) return false
  const declared = queueArguments?.get('x-delivery-limit')
  const count = message.properties.headers?.get('x-delivery-count')
  if (typeof declared !== 'number') return typeof count === 'number' && count >= DELIVERY_LIMIT_DEFAULT / 2
  // A negative limit is none; with a dead-letter exchange the broker keeps the message.
  if (declared < 0 || queueArguments?.has('x-dead-letter-exchange')) return false
  return typeof count !== 'number' || count >= Math.floor(declared / 2)
}
