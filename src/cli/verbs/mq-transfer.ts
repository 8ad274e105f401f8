import { sleep, withTimeout } from '../../base/index.ts'
import { nodeTimers } from '../../host/index.ts'
import { mqClientError } from '../../mq/client/internal.ts'
import { mqError } from '../../mq/core/index.ts'
import type { Channel, MessageProperties, MqClient, ReceivedMessage } from '../../mq/index.ts'
import { Copies } from './mq-copies.ts'
import { deliveryCountOf, requeuedProperties, safeDeliveryCount } from './mq-get.ts'
import { type FoundQueue, measureQueue } from './mq-queues.ts'

export type Delivered = ReceivedMessage<'basic.deliver'>

export interface TransferPlan {
  readonly source: MqClient
  /** Another client, also for the same broker: a blocked publisher must not hold up the acknowledgements. */
  readonly target: MqClient
  readonly from: FoundQueue
  /** Undefined selects all messages. */
  readonly filter: ((message: Delivered) => boolean) | undefined
  /** The queue and the properties of a message's copy. */
  readonly copyOf: (
    message: Delivered,
  ) => Promise<{ readonly queue: string; readonly properties: MessageProperties }>
  /** Most messages to transfer, in all and per second; both may be infinite. */
  readonly limit: number
  readonly rate: number
  readonly isDryRun: boolean
  /** Longest time without a confirm or a delivery, in ms. */
  readonly timeoutMs: number
  readonly onProgress: (read: number, total: number) => void
}

/** Most unacknowledged messages, and so most duplicates after a kill. */
const WINDOW = 500
/** For a partition: RabbitMQ keeps the order of returned messages only if the next consumer can take them all at once. */
const ORDERED_WINDOW = 64
/** Time without a delivery after which the queue is checked for being empty, in ms. */
const IDLE_MS = 200

/**
 * Copies the messages that are in a queue at the start to other queues. An original is acknowledged after the confirm of its
 * copy, so a kill loses nothing. AMQP cannot skip a message: those that stay are held unacknowledged until the end.
 */
export class Transfer {
  /** Messages that have been transferred, or in a dry run would be. */
  transferred = 0
  /** Messages that the filter did not select. */
  skipped = 0
  /** Messages that stayed, but were moved to the tail of their queue to reset their delivery count. */
  requeued = 0
  readonly #plan: TransferPlan
  readonly #window: number
  #selected = 0
  #total = 0
  /** Earliest time of the next copy under the rate limit. */
  #nextMs = 0
  #inbox: Delivered[] = []
  #channel!: Channel
  #copies!: Copies
  /** Copies for the tail of the source queue. */
  #requeues!: Copies
  #failure: unknown
  #tag = 0
  /** Deliveries to the current consumer that stay unacknowledged. */
  #held = 0
  #safeCount: Promise<number> | undefined
  #wake: (() => void) | undefined

  constructor(plan: TransferPlan) {
    this.#plan = plan
    const { from, filter, limit, rate } = plan
    this.#window = Math.min(from.isOrdered ? ORDERED_WINDOW : WINDOW, rate, filter ? WINDOW : limit)
  }

  /** Rejects with `MQ_…`; the counters then say how far it got. */
  async run(): Promise<void> {
    const { source, target, from, filter, limit, isDryRun } = this.#plan
    const { ready, consumers } = await measureQueue(source, from)
    this.#total = filter ? ready : Math.min(ready, limit)
    if (isDryRun && !filter) {
      this.transferred = this.#total
      return
    }
    if (from.isOrdered && consumers > 0)
      throw mqError(
        'MQ_RESOURCE_LOCKED',
        `queue ${JSON.stringify(from.name)} is ordered and has consumers; pause or stop them first`,
      )
    this.#copies = await Copies.open(target, () => this.#wake?.())
    this.#requeues = await Copies.open(source, () => this.#wake?.())
    for (const queue of from.queues) if (this.#selected < limit) await this.#pass(queue)
    await Promise.all([this.#copies.close(), this.#requeues.close()])
  }

  async #pass(queue: string): Promise<void> {
    const { source, filter, limit, isDryRun, onProgress } = this.#plan
    const { ready } = await measureQueue(source, queue)
    if (ready === 0) return
    await this.#open(queue)
    try {
      // Later arrivals are left alone, or a replay would go on for as long as its messages fail again.
      for (let read = 0; read < ready && this.#selected < limit; read++) {
        const message = await this.#next(queue)
        if (message === undefined) break
        const isSelected = filter?.(message) ?? true
        if (isSelected) this.#selected++
        else this.skipped++
        if (isSelected && isDryRun) this.transferred++
        await (isSelected && !isDryRun ? this.#copy(message) : this.#keep(queue, message, true))
        onProgress(this.#selected + this.skipped, this.#total)
      }
    } finally {
      await this.#end(queue)
    }
    this.#check()
  }

  async #open(queue: string): Promise<void> {
    this.#channel = await this.#plan.source.channel({
      message: (message) => {
        this.#inbox.push(message)
        this.#wake?.()
      },
      cancelled: () => this.#fail(mqError('MQ_NOT_FOUND', `queue ${JSON.stringify(queue)} was deleted`)),
      closed: (reason) => reason.code !== 'MQ_CLOSED' && this.#fail(reason),
    })
    await this.#channel.call('basic.qos', { prefetchCount: this.#window })
    await this.#consume(queue)
  }

  async #consume(queue: string): Promise<void> {
    this.#held = 0
    await this.#channel.call('basic.consume', { queue, consumerTag: `${++this.#tag}` })
  }

  /** The next delivery; undefined if other consumers have taken the rest. */
  async #next(queue: string): Promise<Delivered | undefined> {
    const { source, timeoutMs } = this.#plan
    for (let idleMs = 0; ; ) {
      this.#check()
      if (this.#inbox.length > 0) return this.#inbox.shift()
      if (await this.#changed(IDLE_MS)) idleMs = 0
      else if ((await measureQueue(source, queue)).ready === 0 && idleMs > 0) return this.#inbox.shift()
      else if (idleMs < timeoutMs) idleMs += IDLE_MS
      else if (this.#copies.unconfirmed > 0) throw this.#unconfirmed()
      else
        throw mqError(
          'MQ_RESOURCE_LOCKED',
          `queue ${JSON.stringify(queue)} delivered nothing for ${timeoutMs} ms; it may have a single active consumer`,
        )
    }
  }

  async #copy(message: Delivered): Promise<void> {
    const { queue, properties } = await this.#plan.copyOf(message)
    const nowMs = performance.now()
    if (this.#nextMs > nowMs) await sleep(nodeTimers, this.#nextMs - nowMs)
    // Makes up for a late timer, but not for a long stall.
    this.#nextMs = Math.max(this.#nextMs || nowMs, nowMs - IDLE_MS) + 1_000 / this.#plan.rate
    this.#copies.publish(queue, message.body, properties, () => {
      this.transferred++
      this.#ack(message)
    })
  }

  /** Leaves a message in its queue. Each read counts as a delivery, so one near the delivery limit is replaced by a copy. */
  async #keep(queue: string, message: Delivered, wantsMore: boolean): Promise<void> {
    const count = this.#plan.from.isOrdered ? 0 : deliveryCountOf(message)
    if (count > 0) this.#safeCount ??= safeDeliveryCount(this.#plan.source, queue)
    if (count > 0 && count >= (await this.#safeCount!))
      return this.#requeues.publish(queue, message.body, requeuedProperties(message), () => {
        this.requeued++
        this.#ack(message)
      })
    if (!wantsMore || message.method.fields.consumerTag !== `${this.#tag}` || ++this.#held < this.#window / 2)
      return
    // A new consumer has a new prefetch allowance.
    await this.#channel.call('basic.cancel', { consumerTag: `${this.#tag}` })
    await this.#consume(queue)
  }

  /** Waits for the confirms, and returns the held messages. */
  async #end(queue: string): Promise<void> {
    // A partition keeps its consumer until the channel closes, so that no other one starts behind the held messages.
    if (this.#channel.isOpen && !this.#plan.from.isOrdered)
      await this.#channel.call('basic.cancel', { consumerTag: `${this.#tag}` })
    for (const message of this.#inbox.splice(0)) await this.#keep(queue, message, false)
    while (this.#copies.unconfirmed + this.#requeues.unconfirmed > 0)
      if (!(await this.#changed(this.#plan.timeoutMs))) throw this.#unconfirmed()
    await this.#channel.close()
    this.#inbox = []
  }

  #ack({ method }: Delivered): void {
    if (this.#channel.isOpen) this.#channel.send('basic.ack', { deliveryTag: method.fields.deliveryTag })
  }

  /** Resolves with true after the next delivery, confirm or failure, or with false after `timeoutMs`. */
  #changed(timeoutMs: number): Promise<boolean> {
    const changed = new Promise<boolean>((resolve) => {
      this.#wake = () => resolve(true)
    })
    return withTimeout(nodeTimers, timeoutMs, changed, () => false)
  }

  #fail(error: unknown): void {
    this.#failure ??= error
    this.#wake?.()
  }

  #check(): void {
    const failure = this.#failure ?? this.#copies.failure ?? this.#requeues.failure
    if (failure) throw failure
  }

  #unconfirmed(): Error {
    return mqClientError(
      'MQ_UNCONFIRMED',
      `the broker confirmed no copy for ${this.#plan.timeoutMs} ms; it may have blocked publishers`,
    )
  }
}
