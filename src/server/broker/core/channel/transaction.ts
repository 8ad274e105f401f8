import { mqError } from '../../../../protocols/amqp/index.ts'
import { messageBytes } from '../message.ts'
import type { Changed } from '../topology/topology-changes.ts'
import type { Channel } from './channel.ts'
import type { Destination } from './publisher.ts'
import type { SettleDelivery } from './unacked.ts'

/** Upper bound on the log overhead of one published message or acknowledgement. */
const OVERHEAD_BYTES = 64

/**
 * An AMQP transaction: buffers a channel's publishes and acknowledgements, and applies them atomically at `tx.commit`.
 */
export class Transaction {
  readonly #channel: Channel
  #messages: { readonly bytes: Uint8Array; readonly destination: Destination }[] = []
  /** Pending acks, nacks and rejects, by delivery tag. */
  #settled = new Map<number, SettleDelivery>()
  /** All unacknowledged deliveries up to this tag are in `#settled`. */
  #settledUpTo = 0
  #bytes = 0

  constructor(channel: Channel) {
    this.#channel = channel
  }

  publish(message: Uint8Array, destination: Destination): void {
    const bytes = message.slice(0, messageBytes(message, 0))
    this.#messages.push({ bytes, destination })
    this.#grow(bytes.length + OVERHEAD_BYTES * (1 + destination.queues.length))
  }

  /** Whether the delivery is unacknowledged, also within this transaction. */
  isUnacked(tag: number): boolean {
    return this.#channel.unacked.isUnacked(tag) && !this.#settled.has(tag)
  }

  /**
   * Like `Unacked.settle`, but deferred until the commit. An unknown tag is detected now, not halfway through the
   * commit.
   */
  settle(tag: number, settled: SettleDelivery): boolean {
    return this.#settleBetween(tag, tag, settled)
  }

  /** Like `Unacked.settleUpTo`, but deferred until the commit. */
  settleUpTo(tag: number, settled: SettleDelivery): boolean {
    const { nextTag } = this.#channel.unacked
    if (tag >= nextTag) return false
    const [first, last] = [this.#settledUpTo + 1, tag === 0 ? nextTag - 1 : tag]
    this.#settledUpTo = Math.max(this.#settledUpTo, last)
    return this.#settleBetween(first, last, settled) || tag === 0
  }

  commit(done: Changed): void {
    const { broker, publisher, unacked } = this.#channel
    const [messages, settled, bytes] = [this.#messages, this.#settled, this.#bytes]
    this.rollback()
    let refused = 0
    broker.journal.atomically(
      bytes,
      () => {
        for (const { bytes: message, destination } of messages) {
          const queues = destination.queues.filter((queue) => !queue.isDeleted)
          if (!publisher.send(message, { ...destination, queues })) refused++
        }
        for (const [tag, settle] of settled) unacked.settle(tag, settle)
      },
      (error) => {
        if (error || refused === 0) done(error)
        else
          done(
            mqError(
              'MQ_PRECONDITION_FAILED',
              `partial tx completion: full queues refused ${refused} messages`,
            ),
          )
      },
    )
    broker.schedule()
  }

  rollback(): void {
    const { broker, connection } = this.#channel
    broker.partial.change(connection, -this.#bytes)
    this.#messages = []
    this.#settled = new Map()
    this.#settledUpTo = 0
    this.#bytes = 0
  }

  #settleBetween(first: number, last: number, settled: SettleDelivery): boolean {
    const tags = this.#channel.unacked.tagsBetween(first, last).filter((tag) => !this.#settled.has(tag))
    this.#grow(OVERHEAD_BYTES * tags.length)
    for (const tag of tags) this.#settled.set(tag, settled)
    return tags.length > 0
  }

  /** Counts buffered bytes, and throws as soon as the transaction exceeds one log entry. */
  #grow(bytes: number): void {
    const { broker, connection } = this.#channel
    this.#bytes += bytes
    broker.partial.change(connection, bytes)
    broker.journal.checkAtomic(this.#bytes)
  }
}
