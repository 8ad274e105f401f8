import { type Clock, LinkedList, type ListNode } from '../../platform/base/index.ts'
import { EMPTY_TABLE, type FieldTable } from '../../protocols/amqp/index.ts'
import type { BrokerLink } from '../connection/broker-link.ts'
import type { Channel } from '../connection/channel.ts'

/** Handlers that never wait for I/O prolong the tick. Their acknowledgements are then sent after about this time, in ms. */
const PENDING_MS_MAX = 5
/** The clock is read once for this number of acknowledgements. */
const ACKS_PER_CLOCK_READ = 16

/**
 * Number of `basic.ack` frames that may directly precede a close. Once 32 commands of a channel await a quorum queue
 * (`quorum_commands_soft_limit`), RabbitMQ buffers further acknowledgements, and discards them if the channel closes.
 */
export const UNBUFFERED_ACKS_MAX = 16
/** The consumer tag of `flushAcks`. */
export const FLUSH_TAG = 'fenbu-flush'

/**
 * Waits until RabbitMQ has passed the channel's acknowledgements to a quorum queue: it answers `basic.consume` and
 * `basic.cancel` only after the queue has applied the earlier commands. The added consumer can receive messages,
 * unless it waits behind a single active consumer. Rejects with `MQ_…`.
 */
export async function flushAcks(
  channel: Channel,
  queue: string,
  consumerArguments: FieldTable = EMPTY_TABLE,
): Promise<void> {
  await channel.call('basic.consume', { queue, consumerTag: FLUSH_TAG, arguments: consumerArguments })
  await channel.call('basic.cancel', { consumerTag: FLUSH_TAG })
}

/**
 * Settles the deliveries of one channel. The acknowledgements of one tick become one `basic.ack` with `multiple`, as far as
 * no earlier delivery is still unsettled; the others are sent one by one. They are written before any later frame of the
 * channel, so that a close or a requeue never overtakes them.
 */
export class Acknowledgements {
  readonly #channel: Channel
  readonly #link: BrokerLink
  readonly #clock: Clock
  /** Delivery tags that are neither acknowledged nor requeued, in ascending order. */
  readonly #unsettled = new LinkedList<number>()
  #pending: number[] = []
  /** Monotonic time of the first pending acknowledgement. */
  #sinceMs = 0

  constructor(channel: Channel, link: BrokerLink, clock: Clock) {
    this.#link = link
    this.#clock = clock
    this.#channel = channel
    channel.beforeWrite = this.#flush
  }

  /** Returns the argument for `ack` or `nack`. */
  delivered(deliveryTag: number): ListNode<number> {
    return this.#unsettled.add(deliveryTag)
  }

  ack(tag: ListNode<number>): void {
    this.#unsettled.remove(tag)
    const count = this.#pending.push(tag.value)
    if (count === 1) {
      this.#sinceMs = this.#clock.monotonicMs()
      process.nextTick(this.#flush)
    } else if (
      count % ACKS_PER_CLOCK_READ === 0 &&
      this.#clock.monotonicMs() - this.#sinceMs >= PENDING_MS_MAX
    ) {
      this.#flush()
      this.#link.flush()
    }
  }

  /** The channel must be open. */
  nack(tag: ListNode<number>, requeue: boolean): void {
    this.#channel.send('basic.nack', { deliveryTag: tag.value, requeue })
    // Only now: the acknowledgements that `send` writes first must not cover this delivery.
    this.#unsettled.remove(tag)
  }

  readonly #flush = (): void => {
    const pending = this.#pending
    if (pending.length === 0) return
    this.#pending = []
    if (!this.#channel.isOpen) return
    const oldestUnsettled = this.#unsettled.first ?? Number.POSITIVE_INFINITY
    let [covered, last] = [0, 0]
    for (const tag of pending)
      if (tag < oldestUnsettled) {
        covered++
        last = Math.max(last, tag)
      }
    if (covered > 0) this.#channel.acknowledge(last, covered > 1)
    for (const tag of pending) if (tag >= oldestUnsettled) this.#channel.acknowledge(tag, false)
  }
}
