import { assert } from '../../../platform/base/index.ts'
import { mqError } from '../../../protocols/amqp/index.ts'
import { isPartition, keyOf, measureQueue } from '../find.ts'
import { deliveryCountOf, requeuedProperties, safeDeliveryCount } from '../get.ts'
import { type Delivered, QueueReader } from '../reader.ts'
import type { TransferContext } from './context.ts'

/** Most unacknowledged messages, and so most duplicates after a kill. */
export const WINDOW = 500
/** Time without a delivery after which the queue is checked for being empty, in ms. */
const IDLE_MS = 200

/**
 * One of the broker's queues, while a transfer reads it. Each message that is taken from it ends in one of three ways:
 *
 * - It is copied to its target, and acknowledged when that copy is confirmed.
 * - It is held: it stays unacknowledged, and returns to the queue when the channel closes.
 * - It is requeued: it is copied to the tail of this queue, and acknowledged when that copy is confirmed.
 */
export class SourceQueue {
  readonly name: string
  readonly reader: QueueReader
  /** True for a partition of an ordered queue. */
  readonly isPartition: boolean
  /** The prefetch limit of the first consumer. */
  readonly window: number
  /** Selected messages whose copy has not been confirmed, oldest first. */
  readonly uncopied: Set<Delivered> = new Set()
  readonly #context: TransferContext
  #unread: number
  /** Keys of which a message has been requeued. Their later messages are requeued too, to keep the order of the key. */
  readonly #requeuedKeys = new Set<string>()
  /** The delivery count from which a message is requeued instead of held. It is looked up on first use. */
  #safeDeliveryCount: Promise<number> | undefined

  private constructor(
    context: TransferContext,
    reader: QueueReader,
    queue: { readonly name: string; readonly ready: number; readonly isPartition: boolean },
  ) {
    const { filter, limit, rate, partitionPrefetch } = context.plan
    // With a filter, the transfer may have to read more than `limit` messages.
    const readsMax = filter ? WINDOW : limit

    this.name = queue.name
    this.reader = reader
    this.isPartition = queue.isPartition
    this.window = queue.isPartition ? partitionPrefetch : Math.min(WINDOW, rate, readsMax)
    this.#context = context
    this.#unread = queue.ready
  }

  /** Opens a channel for a queue that had `ready` messages at the start. It has no consumer yet. */
  static async open(context: TransferContext, name: string, ready: number): Promise<SourceQueue> {
    const { plan, waiter } = context
    const queue = { name, ready, isPartition: await isPartition(plan.source, name) }
    const reader = await QueueReader.open(plan.source, name, waiter.notify)
    return new SourceQueue(context, reader, queue)
  }

  /** Messages that were ready at the start and have not been taken. Negative once later arrivals have been taken too. */
  get unread(): number {
    return this.#unread
  }

  get hasRequeuedKeys(): boolean {
    return this.#requeuedKeys.size > 0
  }

  /** Throws if one of the transfer's channels has failed, or if the transfer was interrupted. */
  readonly throwIfStopped = (): void => {
    const { copies, requeues, waiter } = this.#context
    const failure = this.reader.failure ?? copies.failure ?? requeues.failure ?? waiter.interruption
    if (failure) throw failure
  }

  /**
   * Waits until the reader's inbox has more than `known` deliveries. Resolves with false if other consumers have taken the
   * remaining messages. `check` is called after each event, and may throw to end the wait.
   */
  async waitForDelivery(known: number, check?: () => void): Promise<boolean> {
    const { plan, waiter, copies } = this.#context
    const { reader } = this
    let idleMs = 0

    for (;;) {
      if (reader.failure) throw reader.failure
      check?.()
      if (reader.inbox.length > known) return true

      if (await waiter.nextEvent(IDLE_MS)) {
        idleMs = 0
        continue
      }

      // The broker does not count a delivery in flight as ready. So an empty queue ends the wait only from the second idle
      // period on, and only if nothing has arrived while the queue was measured.
      if ((await this.isEmpty()) && idleMs > 0) {
        if (reader.inbox.length > known) return true
        this.#unread = Math.min(this.#unread, known)
        return false
      }

      if (idleMs < plan.timeoutMs) {
        idleMs += IDLE_MS
        continue
      }

      // The queue has messages, but delivers none. Originals that wait for a confirm may have used up the consumer's credit.
      if (copies.unconfirmed > 0) throw waiter.confirmTimedOut()
      reader.failure ??= mqError(
        'MQ_RESOURCE_LOCKED',
        `queue ${JSON.stringify(this.name)} delivered nothing for ${plan.timeoutMs} ms; it may have a single active consumer`,
      )
    }
  }

  async isEmpty(): Promise<boolean> {
    const { ready } = await measureQueue(this.#context.plan.source, this.name)
    return ready === 0
  }

  /** Takes the oldest delivery from the reader's inbox, which must not be empty. */
  take(): Delivered {
    const message = this.reader.inbox.shift()
    assert(message !== undefined, 'a message is taken from an empty inbox')
    this.#unread--
    return message
  }

  /** Gives up on the unconfirmed copies, and returns their originals. A confirm that arrives later acknowledges nothing. */
  takeUncopied(): readonly Delivered[] {
    const messages = [...this.uncopied]
    this.uncopied.clear()
    return messages
  }

  /**
   * Leaves a message in this queue. Usually it is held. But each read counts as a delivery, and a quorum queue drops a message
   * at its delivery limit. A message near that limit is therefore requeued, which resets its count.
   */
  async keep(message: Delivered): Promise<void> {
    const { plan, counts, requeues } = this.#context
    const deliveryCount = deliveryCountOf(message)
    const key = keyOf(message)
    if (deliveryCount > 0) this.#safeDeliveryCount ??= safeDeliveryCount(plan.source, this.name)
    const safeCount = deliveryCount > 0 ? this.#safeDeliveryCount : undefined

    // A reader that has passed all the messages that were ready at the start receives the copies that it has put at the tail
    // itself. They have a requeued key, but are in order already, and must not be requeued again.
    const wasReadyAtStart = this.#unread >= 0
    const followsRequeued = key !== undefined && wasReadyAtStart && this.#requeuedKeys.has(key)
    const mustRequeue = followsRequeued || (safeCount !== undefined && deliveryCount >= (await safeCount))
    if (!mustRequeue) return this.reader.hold(message)

    if (key !== undefined) this.#requeuedKeys.add(key)
    requeues.publish(this.name, message.body, requeuedProperties(message), () => {
      counts.requeued++
      this.reader.ack(message)
    })
  }

  /** Leaves all the deliveries of the reader's inbox in this queue. */
  async keepInbox(): Promise<void> {
    while (this.reader.inbox.length > 0) await this.keep(this.take())
  }
}
