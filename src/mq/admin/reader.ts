import { assert } from '../../platform/base/index.ts'
import { mqError } from '../../protocols/amqp/index.ts'
import type { Channel } from '../connection/channel.ts'
import type { ReceivedMessage } from '../connection/content.ts'
import { flushAcks, UNBUFFERED_ACKS_MAX } from '../consuming/acknowledgements.ts'
import type { ChannelClient } from './channel-client.ts'
import { keyOf } from './find.ts'
import { deliveryCountOf } from './get.ts'

export type Delivered = ReceivedMessage<'basic.deliver'>

/** When a channel closes, RabbitMQ 3 returns the messages of its consumers in the text order of their tags. */
const TAG_DIGITS = 9

/**
 * Reads a queue on one channel, with one consumer after another. Unacknowledged messages return when it closes.
 *
 * If a delivery is in flight when its consumer is cancelled, RabbitMQ's quorum queues requeue it out of order. The reader
 * therefore counts the consumer's credit, and only a consumer without credit may be cancelled.
 */
export class QueueReader {
  /** Deliveries that the caller has not taken yet, oldest first. */
  readonly inbox: Delivered[] = []
  /** The first failure. */
  failure: unknown
  hasReceived = false
  hasKeys = false
  /** True if the latest delivery had been returned to a quorum queue before, so that further such messages may follow. */
  isAmongReturned = false
  readonly #queue: string
  #channel!: Channel
  #consumer: Consumer | undefined
  #consumerCount = 0
  /** Acknowledgements on the channel since its last `basic.cancel`. */
  #acks = 0

  private constructor(queue: string) {
    this.#queue = queue
  }

  /** `onChange` is called after each delivery or failure. */
  static async open(client: ChannelClient, queue: string, onChange: () => void): Promise<QueueReader> {
    const reader = new QueueReader(queue)
    const fail = (error: unknown): void => {
      reader.failure ??= error
      onChange()
    }
    reader.#channel = await client.channel({
      message: (message) => {
        reader.#received(message)
        onChange()
      },
      cancelled: () => fail(mqError('MQ_NOT_FOUND', `queue ${JSON.stringify(queue)} was deleted`)),
      closed: (reason) => reason.code !== 'MQ_CLOSED' && fail(reason),
    })
    return reader
  }

  get isOpen(): boolean {
    return this.#channel.isOpen
  }

  get isConsuming(): boolean {
    return this.#consumer !== undefined
  }

  /** True if the consumer has used all its credit, so that no delivery is in flight. */
  get isFull(): boolean {
    return this.#consumer !== undefined && this.#consumer.credit <= 0
  }

  /** True if held messages take at least half of the consumer's prefetch limit. */
  get isMostlyHeld(): boolean {
    return this.#consumer !== undefined && this.#consumer.held >= this.#consumer.prefetch / 2
  }

  /** True if a close needs a `cancel` or `flush` before it. */
  get mayLoseAcks(): boolean {
    return this.isOpen && this.#acks > UNBUFFERED_ACKS_MAX
  }

  async consume(prefetch: number): Promise<void> {
    const tag = `${++this.#consumerCount}`.padStart(TAG_DIGITS, '0')
    this.#consumer = { tag, prefetch, credit: prefetch, held: 0 }
    await this.#channel.call('basic.qos', { prefetchCount: prefetch })
    await this.#channel.call('basic.consume', { queue: this.#queue, consumerTag: tag })
  }

  async cancel(): Promise<void> {
    assert(this.isFull, 'a consumer with credit is cancelled')
    const consumerTag = this.#consumer!.tag
    this.#consumer = undefined
    this.#acks = 0
    if (this.isOpen) await this.#channel.call('basic.cancel', { consumerTag })
  }

  /** Flushes the acknowledgements with a consumer of lower priority, so that new messages still go to the current one. */
  async flush(): Promise<void> {
    this.#acks = 0
    await this.#channel.call('basic.qos', { prefetchCount: 1 })
    await flushAcks(this.#channel, this.#queue, new Map([['x-priority', -1]]))
  }

  ack(message: Delivered): void {
    const consumer = this.#currentConsumerOf(message)
    if (consumer) consumer.credit++
    this.#acks++
    if (this.isOpen) this.#channel.send('basic.ack', { deliveryTag: message.method.fields.deliveryTag })
  }

  /** Records that a message stays unacknowledged until the close. */
  hold(message: Delivered): void {
    const consumer = this.#currentConsumerOf(message)
    if (consumer) consumer.held++
  }

  close(): Promise<void> {
    return this.#channel.close()
  }

  #received(message: Delivered): void {
    const consumer = this.#currentConsumerOf(message)
    if (consumer) consumer.credit--
    this.inbox.push(message)
    this.hasReceived = true
    this.hasKeys ||= keyOf(message) !== undefined
    this.isAmongReturned = deliveryCountOf(message) > 0
  }

  #currentConsumerOf({ method }: Delivered): Consumer | undefined {
    return method.fields.consumerTag === this.#consumer?.tag ? this.#consumer : undefined
  }
}

interface Consumer {
  readonly tag: string
  readonly prefetch: number
  /** Number of deliveries that can still arrive without a further acknowledgement. */
  credit: number
  /** Number of deliveries that stay unacknowledged until the close. */
  held: number
}
