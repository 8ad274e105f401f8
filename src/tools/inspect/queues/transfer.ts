import { BROKER_HEADERS, brokerDeathOf, HEADER, mqClientError } from '../../../mq/client/internal.ts'
import type { MessageProperties, MqClient } from '../../../mq/index.ts'
import { type FenbuError, isFenbuError, sleep, withTimeout } from '../../../platform/base/index.ts'
import { nodeTimers } from '../../../platform/host/index.ts'
import { mqError } from '../../../protocols/amqp/index.ts'
import { Copies } from './copies.ts'
import { type FoundQueue, isPartition, keyOf, measureQueue } from './find.ts'
import { deliveryCountOf, requeuedProperties, safeDeliveryCount } from './get.ts'
import { type Delivered, QueueReader } from './reader.ts'
import { restoreOrder } from './returned.ts'

export interface TransferPlan {
  readonly source: MqClient
  /** Another client, also for the same broker: a blocked publisher must not hold up the acknowledgements. */
  readonly target: MqClient
  readonly from: FoundQueue
  /** Undefined selects all messages. */
  readonly filter: ((message: Delivered) => boolean) | undefined
  /** The queue and the properties of a message's copy. Rejects with `MQ_MESSAGE_REFUSED` if it can have none. */
  readonly copyOf: (
    message: Delivered,
  ) => Promise<{ readonly queue: string; readonly properties: MessageProperties }>
  /** Most messages to transfer, in all and per second; both may be infinite. */
  readonly limit: number
  readonly rate: number
  /**
   * The window for a partition, whatever the limit and the rate. After a kill, RabbitMQ keeps the order of returned messages
   * only if they all fit into the window, and later into that of the next consumer.
   */
  readonly partitionPrefetch: number
  readonly isDryRun: boolean
  /** Longest time without a confirm or a delivery, in ms. */
  readonly timeoutMs: number
  readonly onProgress: (read: number, total: number) => void
}

/** The part of a plan that says where messages come from and go to. */
export type TransferRoute = Pick<TransferPlan, 'source' | 'target' | 'from' | 'copyOf'>

/** The state of reading one of the broker's queues. */
interface Pass {
  readonly queue: string
  readonly reader: QueueReader
  readonly isPartition: boolean
  readonly window: number
  /** Messages that were ready at the start and have not been taken from the inbox. */
  unread: number
  /** Selected messages whose copy has not been confirmed, oldest first. */
  readonly uncopied: Set<Delivered>
  /** Keys of which a message has been moved to the tail. The later ones have to follow. */
  readonly requeuedKeys: Set<string>
  safeCount: Promise<number> | undefined
}

/** Most unacknowledged messages, and so most duplicates after a kill. */
const WINDOW = 500
/** Time without a delivery after which the queue is checked for being empty, in ms. */
const IDLE_MS = 200

/**
 * Copies the messages that are in a queue at the start to other queues. An original is acknowledged after the confirm of its
 * copy, so a kill loses nothing. AMQP cannot skip a message: those that stay are held unacknowledged until the end.
 *
 * A key has one unconfirmed copy at a time: a full target could refuse one copy and accept the next.
 */
export class Transfer {
  /** Messages that have been transferred, or in a dry run would be. */
  transferred = 0
  /** Messages that the filter did not select, or that cannot be copied. */
  skipped = 0
  /** Messages that stayed, but were moved to the tail of their queue to reset their delivery count. */
  requeued = 0
  readonly #plan: TransferPlan
  #selected = 0
  #total = 0
  /** Earliest time of the next copy under the rate limit. */
  #nextMs = 0
  #copies!: Copies
  /** Copies for the tail of the source queue. */
  #requeues!: Copies
  #interruption: FenbuError | undefined
  /** The queue that is being read. */
  #pass!: Pass
  /** Keys with an unconfirmed copy. */
  readonly #busyKeys = new Set<string>()
  /** The reason why the first message that cannot be copied stays. */
  #refusal: FenbuError | undefined
  /** Keys of such messages. Their later messages stay too. */
  readonly #refusedKeys = new Set<string>()
  #wake: (() => void) | undefined

  constructor(plan: TransferPlan) {
    this.#plan = plan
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
    // The queue under an ordered queue's own name can hold messages too.
    const queues = [...new Set([...from.queues, from.name])]
    const counts = await Promise.all(queues.map((queue) => measureQueue(source, queue)))
    for (const [at, queue] of queues.entries())
      if (this.#selected < limit) await this.#read(queue, counts[at]!.ready)
    await Promise.all([this.#copies.close(), this.#requeues.close()])
    if (this.#refusal) throw this.#refusal
  }

  /** Makes `run` wait for the pending confirms, return the held messages in order, and reject with `reason`. */
  interrupt(reason: FenbuError): void {
    this.#interruption = reason
    this.#wake?.()
  }

  async #read(queue: string, ready: number): Promise<void> {
    const { source, filter, limit, rate, partitionPrefetch, isDryRun, onProgress } = this.#plan
    if (ready === 0) return
    const isOrdered = await isPartition(source, queue)
    const reader = await QueueReader.open(source, queue, () => this.#wake?.())
    const pass: Pass = {
      queue,
      reader,
      isPartition: isOrdered,
      window: isOrdered ? partitionPrefetch : Math.min(WINDOW, rate, filter ? WINDOW : limit),
      unread: ready,
      uncopied: new Set(),
      requeuedKeys: new Set(),
      safeCount: undefined,
    }
    this.#pass = pass
    await reader.consume(pass.window)
    try {
      // Later arrivals are left alone, or a replay would go on for as long as its messages fail again.
      while (pass.unread > 0 && this.#selected < limit && (await this.#hasNext(0, () => this.#check()))) {
        const message = reader.inbox.shift()!
        pass.unread--
        const key = keyOf(message)
        const isSelected = (key === undefined || !this.#refusedKeys.has(key)) && (filter?.(message) ?? true)
        if (isSelected) this.#selected++
        else this.skipped++
        if (isSelected && isDryRun) this.transferred++
        await (isSelected && !isDryRun ? this.#copy(message) : this.#keep(message))
        onProgress(this.#selected + this.skipped, this.#total)
        if (reader.isMostlyHeld && reader.isFull && this.#selected < limit) {
          // A new consumer has new credit. It gets the largest window, because RabbitMQ before 4.2 returns the messages
          // of at most 32 consumers in order.
          await reader.cancel()
          await reader.consume(WINDOW)
        }
      }
    } finally {
      await (pass.isPartition ? this.#endPartition() : this.#end())
    }
    this.#check()
  }

  /**
   * Waits until the inbox has more than `known` deliveries; false if other consumers have taken the rest. `check` may throw to
   * end the wait.
   */
  async #hasNext(known: number, check?: () => void): Promise<boolean> {
    const { timeoutMs } = this.#plan
    const { queue, reader } = this.#pass
    for (let idleMs = 0; ; ) {
      if (reader.failure) throw reader.failure
      check?.()
      if (reader.inbox.length > known) return true
      if (await this.#changed(IDLE_MS)) idleMs = 0
      else if ((await this.#isEmpty()) && idleMs > 0) {
        if (reader.inbox.length > known) return true
        this.#pass.unread = Math.min(this.#pass.unread, known)
        return false
      } else if (idleMs < timeoutMs) idleMs += IDLE_MS
      else if (this.#copies.unconfirmed > 0) throw this.#unconfirmed()
      else
        reader.failure ??= mqError(
          'MQ_RESOURCE_LOCKED',
          `queue ${JSON.stringify(queue)} delivered nothing for ${timeoutMs} ms; it may have a single active consumer`,
        )
    }
  }

  async #isEmpty(): Promise<boolean> {
    return (await measureQueue(this.#plan.source, this.#pass.queue)).ready === 0
  }

  async #copy(message: Delivered): Promise<void> {
    const { uncopied } = this.#pass
    uncopied.add(message)
    try {
      await this.#publishCopy(message)
    } catch (error) {
      const isRefusal = isFenbuError(error, 'MQ_BODY_INVALID') || isFenbuError(error, 'MQ_MESSAGE_REFUSED')
      // A partition's consumer cannot read past the messages that it holds.
      if (!isRefusal || this.#pass.isPartition) throw error
      this.#check()
      this.#refusal ??= error
      const key = keyOf(message)
      if (key !== undefined) this.#refusedKeys.add(key)
      uncopied.delete(message)
      this.#selected--
      this.skipped++
      await this.#keep(message)
    }
  }

  async #publishCopy(message: Delivered): Promise<void> {
    const { uncopied, reader } = this.#pass
    const { queue, properties } = await this.#plan.copyOf(message)
    const nowMs = performance.now()
    if (this.#nextMs > nowMs) await sleep(nodeTimers, this.#nextMs - nowMs)
    // Makes up for a late timer, but not for a long stall.
    this.#nextMs = Math.max(this.#nextMs || nowMs, nowMs - IDLE_MS) + 1_000 / this.#plan.rate
    const key = keyOf(message)
    while (key !== undefined && this.#busyKeys.has(key)) {
      this.#check()
      if (!(await this.#changed(this.#plan.timeoutMs))) throw this.#unconfirmed()
    }
    this.#check()
    const onStored = (): void => {
      if (key !== undefined) this.#busyKeys.delete(key)
      if (!uncopied.delete(message)) return
      this.transferred++
      reader.ack(message)
    }
    const refusal =
      this.#copies.tryPublish(queue, message.body, properties, onStored) &&
      this.#copies.tryPublish(queue, message.body, compacted(properties, queue), onStored)
    if (refusal) throw refusal
    if (key !== undefined) this.#busyKeys.add(key)
  }

  /**
   * Leaves a message in its queue. Each read counts as a delivery, so one near the delivery limit is replaced by a copy at
   * the tail.
   */
  async #keep(message: Delivered): Promise<void> {
    const pass = this.#pass
    const [count, key] = [deliveryCountOf(message), keyOf(message)]
    if (count > 0) pass.safeCount ??= safeDeliveryCount(this.#plan.source, pass.queue)
    // Beyond the messages that were ready come these copies themselves.
    const follows = key !== undefined && pass.unread >= 0 && pass.requeuedKeys.has(key)
    if (!follows && (count === 0 || count < (await pass.safeCount!))) return pass.reader.hold(message)
    if (key !== undefined) pass.requeuedKeys.add(key)
    this.#requeues.publish(pass.queue, message.body, requeuedProperties(message), () => {
      this.requeued++
      pass.reader.ack(message)
    })
  }

  /** Waits for the confirms, and returns the held messages. */
  async #end(): Promise<void> {
    const pass = this.#pass
    const { reader } = pass
    await this.#cancelWhenFull()
    await this.#confirms(this.#copies)
    for (const message of this.#takeUncopied()) await this.#keep(message)
    await this.#keepInbox()
    // RabbitMQ would put the held messages of a key behind those that were returned earlier, so it has to return all.
    const mustReadOn = (): boolean => (reader.hasKeys && reader.isAmongReturned) || pass.requeuedKeys.size > 0
    while (reader.isOpen) {
      const readsOn = !reader.isConsuming && pass.unread > 0 && mustReadOn()
      if (!readsOn) await this.#confirms(this.#requeues)
      if (!readsOn && !reader.mayLoseAcks) break
      // Another consumer also flushes the acknowledgements when it is cancelled.
      if (!reader.isConsuming) await reader.consume(readsOn ? WINDOW : 1)
      await this.#cancelWhenFull()
      if (reader.isConsuming && reader.mayLoseAcks) await reader.flush()
      await this.#keepInbox()
    }
    await this.#confirms(this.#requeues)
    await reader.close()
  }

  /**
   * Waits until the consumer has used its credit, and cancels it. If the queue has too few messages for that, or has never
   * delivered one, the consumer stays until the channel closes.
   */
  async #cancelWhenFull(): Promise<void> {
    const { reader, unread } = this.#pass
    try {
      while (reader.isConsuming && reader.hasReceived && !reader.isFull && !reader.failure) {
        const known = reader.inbox.length
        if ((known >= unread && (await this.#isEmpty())) || !(await this.#hasNext(known))) break
      }
    } catch (error) {
      // The confirmed copies still have to be acknowledged.
      reader.failure ??= error
    }
    if (reader.isFull) await reader.cancel()
  }

  /** A partition keeps its consumer until the channel closes, so that no other one starts behind the held messages. */
  async #endPartition(): Promise<void> {
    const { source: client, timeoutMs } = this.#plan
    const pass = this.#pass
    const { reader } = pass
    await this.#confirms(this.#copies)
    let [first] = this.#takeUncopied()
    if (reader.mayLoseAcks) await reader.flush()
    const mayReorder = (): boolean => reader.isAmongReturned && pass.unread > 0 && reader.isOpen
    if (first === undefined && mayReorder() && (await this.#hasNext(0))) first = reader.inbox[0]
    const returned = first &&
      mayReorder() && { client, queue: pass.queue, window: pass.window, first, timeoutMs }
    await reader.close()
    if (returned) await restoreOrder(returned)
  }

  /** A confirm that arrives later acknowledges nothing. */
  #takeUncopied(): readonly Delivered[] {
    const messages = [...this.#pass.uncopied]
    this.#pass.uncopied.clear()
    return messages
  }

  async #keepInbox(): Promise<void> {
    const { inbox } = this.#pass.reader
    while (inbox.length > 0) {
      this.#pass.unread--
      await this.#keep(inbox.shift()!)
    }
  }

  /** A timeout becomes the failure of `copies`, and the held messages are still returned in order. */
  async #confirms(copies: Copies): Promise<void> {
    while (copies.unconfirmed > 0)
      if (!(await this.#changed(this.#plan.timeoutMs))) {
        copies.failure ??= this.#unconfirmed()
        return
      }
  }

  /** Resolves with true after the next delivery, confirm or failure, or with false after `timeoutMs`. */
  #changed(timeoutMs: number): Promise<boolean> {
    const changed = new Promise<boolean>((resolve) => {
      this.#wake = () => resolve(true)
    })
    return withTimeout(nodeTimers, timeoutMs, changed, () => false)
  }

  #check(): void {
    const failure =
      this.#pass.reader.failure ?? this.#copies.failure ?? this.#requeues.failure ?? this.#interruption
    if (failure) throw failure
  }

  #unconfirmed(): FenbuError {
    return mqClientError(
      'MQ_UNCONFIRMED',
      `the broker confirmed no copy for ${this.#plan.timeoutMs} ms; it may have blocked publishers`,
    )
  }
}

/** Drops the headers that a copy for `queue` can do without: the record of its delays, and a routing key that stays the same. */
function compacted(properties: MessageProperties, queue: string): MessageProperties {
  const isDead = brokerDeathOf(properties) !== undefined
  const kept = [...(properties.headers ?? [])].filter(([name, value]) =>
    name === HEADER.ROUTING_KEY ? value !== queue : isDead || !BROKER_HEADERS.test(name),
  )
  return { ...properties, headers: new Map(kept) }
}
