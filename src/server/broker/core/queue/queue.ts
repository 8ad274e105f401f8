import type { FieldTable } from '../../../../protocols/amqp/index.ts'
import { Backlog } from '../backlog/backlog.ts'
import type { Sharing } from '../backlog/sharing.ts'
import { priorityOf, timeOf } from '../message.ts'
import { MessageCounters } from '../message-counters.ts'
import type { IncomingBindings } from '../topology/binding.ts'
import { type AppliedPolicies, effectiveArguments, NO_POLICIES } from '../topology/policies.ts'
import { Capacity } from './capacity.ts'
import type { Consumer } from './consumer.ts'
import { ConsumerList } from './consumer-list.ts'
import { Levels } from './levels.ts'
import { readQueueSettings } from './queue-arguments.ts'
import type { QueueContext, Removal } from './queue-context.ts'
import type { QueueDeclaration } from './queue-declaration.ts'
import type { QueueSettings } from './queue-settings.ts'

/** Number of messages that one queue may process per tick, so that sockets and other queues are not starved. */
const WORK_PER_TICK = 2000

/** A connection, which owns its exclusive queues. */
export interface QueueOwner {
  readonly ownQueues: Set<Queue>
}

/**
 * An AMQP queue: dispatches messages to consumers, and applies TTLs and length limits.
 *
 * A durable queue adds and removes messages through the log (`isLogged`). Its consumers and unacknowledged deliveries
 * are local to this process.
 */
export class Queue implements QueueDeclaration {
  /** Unique within the process. The id of a logged queue is the same on all nodes and is never reused. */
  readonly id: number
  readonly virtualHost: string
  readonly name: string
  readonly isDurable: boolean
  readonly isExclusive: boolean
  readonly isAutoDelete: boolean
  readonly args: FieldTable
  /** The effect of the arguments and the policies. Only `apply` changes these two. */
  settings: Readonly<QueueSettings>
  applied: AppliedPolicies = NO_POLICIES
  readonly levels: Levels
  readonly capacity: Capacity
  readonly consumers: ConsumerList
  /** The bindings to this queue. */
  readonly incoming: IncomingBindings = new Map()
  /** The connection that owns an exclusive queue. */
  owner: QueueOwner | undefined
  isDeleted = false
  /** Set by the broker while the queue is scheduled for dispatch. */
  isAwake = false
  readonly counters: MessageCounters = new MessageCounters()
  readonly #context: QueueContext
  /** Number of messages that may still be delivered or dropped in this tick. */
  #work = 0
  /** The time at which the queue expires unless it is used. */
  #endsMs = Number.POSITIVE_INFINITY
  #timerMs = Number.POSITIVE_INFINITY

  constructor(context: QueueContext, id: number, virtualHost: string, declaration: QueueDeclaration) {
    this.#context = context
    this.id = id
    this.virtualHost = virtualHost
    this.name = declaration.name
    this.isDurable = declaration.isDurable
    this.isExclusive = declaration.isExclusive
    this.isAutoDelete = declaration.isAutoDelete
    this.args = declaration.args
    this.settings = readQueueSettings(declaration)
    this.levels = new Levels(() => this.#newBacklog())
    this.capacity = new Capacity(this.settings, this.levels)
    this.consumers = new ConsumerList(this.settings.isSingleActiveConsumer)
    this.used()
  }

  /** True if changes go through the log. An exclusive queue ends with its connection, so it is never logged. */
  get isLogged(): boolean {
    return this.isDurable && !this.isExclusive
  }

  /** Number of ready messages. */
  get messageCount(): number {
    return this.levels.ready
  }

  /** Whether messages beyond its length limit are still to be dropped. */
  get isOverLimit(): boolean {
    return !this.settings.refusesExcess && this.capacity.isExceeded
  }

  /** The time until the next message expires, in ms. Infinite if none does. */
  get dueInMs(): number {
    const backlog = this.levels.backlogs[this.levels.highest]
    if (backlog === undefined) return Number.POSITIVE_INFINITY

    this.#peek(backlog)
    const { expiresMs } = backlog
    this.levels.releasePeeked()
    return expiresMs > 0 ? expiresMs - this.messageTimeMs : Number.POSITIVE_INFINITY
  }

  /** The time of the current tick, as the times of messages count it. */
  protected get messageTimeMs(): number {
    return this.#context.nowMs + this.#context.skippedMs
  }

  /** Replaces the queue's policies. As in RabbitMQ, length limits apply at once, and a TTL only to later messages. */
  apply(applied: AppliedPolicies): void {
    if (applied === this.applied) return
    const { expiresMs } = this.settings
    this.applied = applied
    this.settings = this.settingsUnder(applied)

    this.capacity.setLimits(this.settings)
    for (const backlog of this.levels.backlogs) backlog?.setMeasured(this.settings.countsBytes)
    if (this.settings.expiresMs !== expiresMs) this.used()
    if (this.levels.backlogs.length > 0) this.#context.wake(this)
  }

  /** Returns the settings that the queue would have with these policies. */
  settingsUnder({ definition }: AppliedPolicies): QueueSettings {
    const { name, isDurable, isExclusive, isAutoDelete } = this
    const args = effectiveArguments(this.args, this.settings.type, definition)
    return readQueueSettings({ name, isDurable, isExclusive, isAutoDelete, args })
  }

  /** Calls `ready` once the next message is in memory. The queue must not be empty. */
  whenHeadLoaded(ready: () => void): void {
    this.levels.backlogs[this.levels.highest]!.whenLoaded(ready)
  }

  /** True if the queue is full and its overflow mode rejects the message at `start`. */
  refuses(message: Uint8Array, start: number): boolean {
    return this.settings.refusesExcess && !this.capacity.fits(message, start)
  }

  /** Dead-letters a rejected message if the overflow mode is `reject-publish-dlx`. */
  refuse(message: Uint8Array): void {
    const { deadLettersRefused, deadLetterExchange } = this.settings
    if (deadLettersRefused && deadLetterExchange !== undefined)
      this.#context.deadLetter(this, 'overflow', message, 0)
  }

  /** Appends a message from an applied log entry. */
  arrived(message: Uint8Array, start: number, end: number, nowMs: number, sharing?: Sharing): void {
    this.capacity.arrived(message, start)
    this.append(message, start, end, nowMs, sharing)
  }

  /** Appends the message in [start, end). Its TTL counts from `nowMs`. */
  append(message: Uint8Array, start: number, end: number, nowMs: number, sharing?: Sharing): void {
    const { maxPriority } = this.settings
    const expiresMs = this.#expiry(timeOf(message, start), nowMs + this.#context.skippedMs)
    const level = maxPriority === 0 ? 0 : Math.min(priorityOf(message, start), maxPriority)
    this.levels.open(level).append(message, start, end, expiresMs, sharing)
    this.counters.publish++
    this.#context.wake(this)
  }

  /** Delivers messages to ready consumers, and drops messages that have expired or exceed the length limit. */
  dispatch(): void {
    this.#work = WORK_PER_TICK
    if (this.settings.countsBytes) for (const backlog of this.levels.backlogs) backlog?.measure()
    for (let level = this.#nextLevel(true); level >= 0 && this.#work > 0; level = this.#nextLevel(true)) {
      const backlog = this.levels.backlogs[level]!
      const consumer = this.consumers.next()
      if (consumer === undefined) break
      this.#work--
      backlog.take()
      this.settings.beforeDelivery?.(backlog)
      consumer.deliver(this, level, backlog)
    }
    if (this.#work > 0) this.#dropExpiredOnArrival()
    this.#dropExcess()
    if (this.#work > 0) this.#scheduleExpiry()
    else this.#context.wake(this)
    this.levels.releasePeeked()
  }

  /**
   * Takes the next message for `basic.get`. Calls `use` with its backlog, or with undefined if the queue is empty. The
   * call is asynchronous if the message is on disk.
   */
  get(use: (level: number, backlog: Backlog | undefined) => void): void {
    this.used()
    this.#work = Number.POSITIVE_INFINITY
    const level = this.#nextLevel()
    const backlog = this.levels.backlogs[level]
    if (backlog !== undefined) {
      backlog.take()
      this.settings.beforeDelivery?.(backlog)
      use(level, backlog)
      // The next message must expire even if the queue is not dispatched again.
      this.#scheduleExpiry()
    } else if (this.messageCount === 0 || this.isDeleted) use(0, undefined)
    else this.whenHeadLoaded(() => this.get(use))
    this.levels.releasePeeked()
  }

  /** Removes a message for good. */
  settle(level: number, sequence: number, why: Removal): void {
    if (this.isDeleted) return
    if (this.isLogged) this.#context.logSettled(this, level, sequence, 1, why)
    else this.levels.settle(level, sequence, 1)
  }

  /** Removes a message, and dead-letters it if the queue has a dead-letter exchange. */
  discard(level: number, sequence: number, why: Removal): void {
    if (this.isDeleted) return
    if (this.settings.deadLetterExchange === undefined) this.settle(level, sequence, why)
    else
      this.levels.backlogs[level]!.read(sequence, (bytes, start) => {
        this.#context.deadLetter(this, why, bytes, start)
        this.settle(level, sequence, why)
      })
  }

  /** Requeues a delivered message at its original position, or discards it at the delivery limit. */
  requeue(level: number, sequence: number): void {
    if (this.isDeleted) return
    const backlog = this.levels.backlogs[level]!
    const { countsDeliveries, deliveryLimit } = this.settings
    if (countsDeliveries) {
      if (backlog.deliveryCountOf(sequence) >= deliveryLimit) {
        this.discard(level, sequence, 'deliveryLimit')
        return
      }
      const times = backlog.deliveryCountOf(sequence) + 1
      backlog.setDeliveryCount(sequence, times)
      if (this.isLogged) this.#context.logRequeued(this, level, sequence, times)
    }
    backlog.requeue(sequence)
    this.#context.wake(this)
  }

  /** Schedules a dispatch after a consumer has become ready. */
  mayDispatch(): void {
    if (this.messageCount > 0) this.#context.wake(this)
  }

  /** Removes all ready messages and returns their number. */
  purge(): number {
    const purged = this.messageCount
    for (const [level, backlog] of this.levels.backlogs.entries())
      backlog?.takeAll((first, count) => {
        if (this.isLogged) this.#context.logSettled(this, level, first, count, 'purged')
        else this.levels.settle(level, first, count)
      })
    return purged
  }

  addConsumer(consumer: Consumer): void {
    this.consumers.add(consumer)
    this.#context.wake(this)
  }

  removeConsumer(consumer: Consumer): void {
    this.consumers.remove(consumer)
    this.used()
    if (this.isDeleted) return
    if (this.consumers.size === 0 && this.isAutoDelete) this.#context.abandoned(this)
    else this.#context.wake(this)
  }

  /** Restarts the queue's `x-expires` timer. */
  used(): void {
    this.#endsMs = this.#context.nowMs + this.settings.expiresMs
    this.#setTimerBy(this.#endsMs)
  }

  /** Deletes the queue if it has expired, and otherwise checks for expired messages. */
  onTimer(): void {
    this.#timerMs = Number.POSITIVE_INFINITY
    if (this.isDeleted) return
    if (this.consumers.size === 0 && this.#endsMs <= this.#context.nowMs) {
      this.#context.abandoned(this)
      return
    }
    if (this.consumers.size === 0) this.#setTimerBy(this.#endsMs)
    this.#context.wake(this)
  }

  /** Frees all messages and cancels all consumers. */
  delete(): void {
    this.isDeleted = true
    this.#context.setTimer(this, Number.POSITIVE_INFINITY)
    this.owner?.ownQueues.delete(this)
    this.levels.free()
    for (const consumer of this.consumers.clear()) consumer.queueDeleted()
  }

  /** Starts the queue after recovery, with all its messages marked as redelivered. */
  recovered(): void {
    this.levels.markRecovered()
    this.used()
    this.#context.wake(this)
  }

  /**
   * Returns a message's expiry time from its own TTL and the queue's, or 0 for never. `liveMs` is its TTL plus one, or
   * 0 for none.
   */
  #expiry(liveMs: number, nowMs: number): number {
    const { messageTtlMs } = this.settings
    if (liveMs === 0) return messageTtlMs === Number.POSITIVE_INFINITY ? 0 : nowMs + messageTtlMs
    return nowMs + Math.min(liveMs - 1, messageTtlMs)
  }

  #newBacklog(): Backlog {
    const owner = { id: this.id, durable: this.isLogged, heldBytes: 0 }
    return new Backlog(this.#context.memory, owner, this.settings.countsBytes, () => this.#context.wake(this))
  }

  /**
   * Drops expired messages and returns the level of the next deliverable one. Returns -1 if there is none, if it is on
   * disk, or if this tick's work is used up. With `isOffer`, a new message is offered once even if it has expired, so
   * that a TTL of 0 reaches a waiting consumer.
   */
  #nextLevel(isOffer = false): number {
    const { backlogs } = this.levels
    for (let level = backlogs.length - 1; level >= 0; level--) {
      const backlog = backlogs[level]
      while (backlog !== undefined && backlog.ready > 0) {
        if (!this.#peek(backlog)) return -1
        const { expiresMs } = backlog
        if (expiresMs === 0 || expiresMs > this.messageTimeMs || (isOffer && backlog.isNew)) return level
        if (this.#work <= 0) return -1
        this.#drop(level, backlog, 'expired')
      }
    }
    return -1
  }

  /**
   * Peeks the next message. It is read from disk only for a ready consumer or a possible expiry, so idle queues use no
   * memory.
   */
  #peek(backlog: Backlog): boolean {
    if (backlog.peekInMemory()) return true
    const mayHaveExpired = backlog.expiresMs > 0 && backlog.expiresMs <= this.messageTimeMs
    return (mayHaveExpired || this.consumers.isAnyReady) && backlog.peek()
  }

  /** Drops new messages that have expired and that no consumer took immediately. */
  #dropExpiredOnArrival(): void {
    if (this.levels.markOffered()) this.#nextLevel()
  }

  #drop(level: number, backlog: Backlog, why: Removal): void {
    this.#work--
    backlog.take()
    if (this.settings.deadLetterExchange !== undefined)
      this.#context.deadLetter(this, why, backlog.bytes, backlog.start)
    if (this.#context.isAtDeadLetterLimit) this.#work = 0
    this.settle(level, backlog.sequence, why)
  }

  /** Drops from the head. As in RabbitMQ, a priority queue loses its highest priority first. */
  #dropExcess(): void {
    // In `reject-publish` mode accepted messages are never dropped, even if requeues exceed the limit for a while.
    if (this.settings.refusesExcess) return
    while (this.capacity.isExceeded && this.#work > 0) {
      const level = this.levels.highest
      const backlog = this.levels.backlogs[level]
      if (!backlog?.peek()) return
      this.#drop(level, backlog, 'overflow')
    }
  }

  /**
   * Sets the timer for the head message's expiry. As in RabbitMQ, other messages expire only when they reach the head.
   */
  #scheduleExpiry(): void {
    const backlog = this.levels.backlogs[this.levels.highest]
    if (backlog === undefined) return
    const isPeeked = this.#peek(backlog)
    const { expiresMs } = backlog
    // A message on disk that may have expired is being loaded, and the load wakes the queue.
    if (isPeeked ? expiresMs > 0 : expiresMs > this.messageTimeMs)
      this.#setTimerBy(expiresMs - this.#context.skippedMs)
  }

  #setTimerBy(ms: number): void {
    if (ms >= this.#timerMs) return
    this.#timerMs = ms
    this.#context.setTimer(this, ms)
  }
}
