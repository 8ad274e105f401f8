import { type FenbuError, withTimeout } from '../../platform/base/index.ts'
import { type FieldTable, mqError } from '../../protocols/amqp/index.ts'
import type { BrokerLink } from '../connection/broker-link.ts'
import type { Channel } from '../connection/channel.ts'
import { FLUSH_TAG, flushAcks, UNBUFFERED_ACKS_MAX } from './acknowledgements.ts'
import { BaseConsumer, SETTLE_TIMEOUT_MS } from './base-consumer.ts'
import { type ConsumerChannel, openConsumerChannel } from './consumer-channel.ts'
import type { Delivery } from './delivery.ts'

/** Number of held messages from which the consumer asks for no more. */
const HELD_MAX = 1_000
/** Default `x-delivery-limit` of quorum queues since RabbitMQ 4.0. */
const DELIVERY_LIMIT_DEFAULT = 20

/** The consumer of one queue. It consumes again after every reconnect, and runs deliveries in the order of arrival. */
export class QueueConsumer extends BaseConsumer {
  /** Prefetched deliveries that wait for a free slot. */
  #ready: Delivery[] = []
  #current: ConsumerChannel | undefined
  /** The consumer tag on the current channel; undefined while paused. */
  #tag: string | undefined
  #renewals = 0
  /** Sum of the prefetch limits of all consumers that the current channel has had. */
  #allowance = 0
  /** Number of deliveries that were running or ready when `close` began. */
  #unsettledAtStop = 0
  /** The message that the consumer of the flush has received. */
  #flushed: Delivery | undefined

  protected dispatch(): void {
    while (this.hasFreeSlot && this.#ready.length > 0) this.run(this.#ready.shift()!)
  }

  protected async renew(): Promise<void> {
    // A failure closes the channel, which is handled there.
    await this.#replaceConsumer().catch(() => undefined)
  }

  protected stop(): Promise<void> {
    this.#unsettledAtStop = this.running + this.#ready.length
    return this.renew()
  }

  protected abortHandlers(reason: FenbuError): void {
    this.#current?.handlers.abort(reason)
  }

  protected async closeChannels(): Promise<void> {
    const channel = this.#current?.channel
    if (channel?.isOpen && this.#unsettledAtStop > UNBUFFERED_ACKS_MAX && mayFlush(this.setup.queueArguments))
      // A failure closes the channel.
      await this.#flush(channel).catch(() => undefined)
    await channel?.close()
  }

  /** The flush costs one message a delivery. Consumers that close one after the other can all get the same message. */
  async #flush(channel: Channel): Promise<void> {
    await channel.call('basic.qos', { prefetchCount: 1 })
    await flushAcks(channel, this.queue)
    const delivery = this.#flushed
    if (delivery === undefined || !isNearDeliveryLimit(delivery, this.setup.queueArguments)) return
    const { timers } = this.dependencies.world
    await withTimeout(timers, SETTLE_TIMEOUT_MS, this.processor.requeue(delivery), () => false)
  }

  /**
   * Held messages count against the prefetch limit. When they fill it, a new consumer on the same channel gets a new
   * allowance, while the held messages stay unacknowledged.
   */
  protected override held(): void {
    const { held } = this.processor
    const blocking = held.filter(
      (one) => one.canSettle && one.message.method.fields.consumerTag === this.#tag,
    )
    if (blocking.length >= this.setup.prefetch && held.length < HELD_MAX) void this.renew()
  }

  protected async subscribe(link: BrokerLink): Promise<void> {
    const current = await openConsumerChannel(link, this.queue, this.dependencies, this.processor, {
      received: (delivery) => this.#received(delivery),
      closed: (reason) => {
        this.#ready = this.#ready.filter((delivery) => delivery.canSettle)
        this.resubscribeLater(link, reason)
      },
    })
    this.#current = current
    this.#tag = undefined
    this.#renewals = 0
    this.#allowance = 0
    await (this.isClosing ? current.channel.close() : this.#replaceConsumer())
  }

  /** Cancels the broker's consumer and, unless paused or closing, starts another: a prefetch limit applies to new ones only. */
  async #replaceConsumer(): Promise<void> {
    const channel = this.#current?.channel
    if (!channel?.isOpen) return
    const calls: Promise<unknown>[] = []
    // Cancel first, or the broker would deliver the requeued messages here again.
    if (this.#tag !== undefined) calls.push(channel.call('basic.cancel', { consumerTag: this.#tag }))
    this.#tag = undefined
    if (this.isPaused || this.isClosing) for (const delivery of this.#ready.splice(0)) delivery.requeue()
    else {
      this.#tag = this.#renewals++ === 0 ? 'fenbu' : `fenbu-${this.#renewals}`
      this.#allowance += this.setup.prefetch
      calls.push(
        channel.call('basic.qos', { prefetchCount: this.setup.prefetch }),
        channel.call('basic.consume', { queue: this.queue, consumerTag: this.#tag }),
      )
    }
    await Promise.all(calls)
  }

  #received(delivery: Delivery): void {
    const { prefetch, queueArguments } = this.setup
    if (this.#ready.length >= this.#allowance)
      throw mqError(
        'MQ_UNEXPECTED_FRAME',
        `queue "${this.queue}": the broker delivered more messages than the prefetch limit of ${prefetch}`,
      )
    // The first delivery can be handled before the reply to `basic.consume` is.
    this.accepted()
    // A requeued message would come back to the consumer of the flush; the close returns it.
    if (delivery.message.method.fields.consumerTag === FLUSH_TAG) this.#flushed = delivery
    else if (!this.isClosing && isNearDeliveryLimit(delivery, queueArguments))
      this.track(this.#requeue(delivery))
    else this.#enqueue(delivery)
  }

  /** Replaces the message with a fresh copy before the broker's delivery limit drops it. */
  async #requeue(delivery: Delivery): Promise<void> {
    if (!(await this.processor.requeue(delivery)) && delivery.canSettle) this.#enqueue(delivery)
  }

  #enqueue(delivery: Delivery): void {
    if (this.isClosing || this.isPaused) delivery.requeue()
    else {
      this.#ready.push(delivery)
      this.dispatch()
    }
  }
}

/** True for a quorum queue in which an added delivery cannot make the broker drop or dead-letter a message. */
function mayFlush(queueArguments: FieldTable | undefined): boolean {
  if (queueArguments?.get('x-queue-type') !== 'quorum') return false
  const limit = queueArguments.get('x-delivery-limit')
  if (typeof limit !== 'number') return limit === undefined
  return limit < 0 || (limit > 0 && !queueArguments.has('x-dead-letter-exchange'))
}

/** True if the message has used half of its queue's delivery limit; the other half allows for failed republishing. */
function isNearDeliveryLimit({ message }: Delivery, queueArguments: FieldTable | undefined): boolean {
  if (!message.method.fields.redelivered || message.undecodable) return false
  const declared = queueArguments?.get('x-delivery-limit')
  const count = message.properties.headers?.get('x-delivery-count')
  if (typeof declared !== 'number') return typeof count === 'number' && count >= DELIVERY_LIMIT_DEFAULT / 2
  // A negative limit is none; with a dead-letter exchange the broker keeps the message.
  if (declared < 0 || queueArguments?.has('x-dead-letter-exchange')) return false
  // A quorum queue omits a count of 0.
  return typeof count === 'number' && count > 0 && count >= Math.floor(declared / 2)
}
