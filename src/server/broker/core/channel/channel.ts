import type { FenbuError } from '../../../../platform/base/index.ts'
import type { MethodFields, MethodName } from '../../../../protocols/amqp/index.ts'
import {
  FRAME_TYPE,
  methodKeyAt,
  mqError,
  REPLY_CODES,
  readMethod,
  replyError,
  replyText,
  writeMethod,
} from '../../../../protocols/amqp/index.ts'
import type { Broker } from '../broker.ts'
import type { AmqpConnection } from '../connection/amqp-connection.ts'
import type { ClientLink } from '../connection/client-link.ts'
import { settingOf } from '../limit-settings.ts'
import type { Queue } from '../queue/queue.ts'
import type { Changed } from '../topology/topology-changes.ts'
import type { VirtualHost } from '../topology/virtual-host.ts'
import type { ChannelConsumer } from './channel-consumer.ts'
import { ConsumerTimeout } from './consumer-timeout.ts'
import { handleMethod } from './method-handlers.ts'
import { Publisher } from './publisher.ts'
import type { Transaction } from './transaction.ts'
import { Unacked } from './unacked.ts'

/** Number of unacknowledged deliveries that every channel may have, regardless of other channels. */
const UNACKED_GUARANTEED = 1_000
/** Beyond that, a channel may use this fraction of the remaining `maxUnacknowledged` quota. */
const UNACKED_SHARE = 1 / 8
const PUBLISH = (60 << 16) | 40
const CLOSE = (20 << 16) | 40
const CLOSE_OK = (20 << 16) | 41
/** `exchange.declare` and `queue.declare`. */
const DECLARATIONS = [(40 << 16) | 10, (50 << 16) | 10]

/**
 * An AMQP channel. It handles methods and content frames in order, and tracks its unacknowledged deliveries. A channel
 * error closes only this channel.
 */
export class Channel {
  readonly number: number
  readonly connection: AmqpConnection
  readonly broker: Broker
  readonly unacked: Unacked
  readonly publisher: Publisher
  readonly consumerTimeout: ConsumerTimeout
  transaction: Transaction | undefined
  /** Per-consumer prefetch count for consumers created from now on. */
  prefetch = 0
  /** Global prefetch count, shared by all consumers of the channel; 0 for no limit. */
  sharedPrefetch = 0
  /** Unacknowledged deliveries to its consumers. Those of `basic.get` do not count towards a prefetch. */
  prefetched = 0
  /** The most recently declared queue, which an empty queue name refers to. */
  lastQueue = ''
  /** The direct reply-to consumer, if there is one. */
  replyConsumer: { readonly tag: string; readonly name: string } | undefined
  readonly #consumers = new Map<string, ChannelConsumer>()
  /** `closing`: the broker has sent `channel.close` and waits for `channel.close-ok`. */
  #state: 'open' | 'closing' | 'closed' = 'open'
  /** Class and method id of the current method, for `channel.close`. */
  #method = 0

  constructor(connection: AmqpConnection, number: number) {
    this.connection = connection
    this.number = number
    this.broker = connection.broker
    this.unacked = new Unacked((bySlots) => this.broker.unacked.change(connection, bySlots))
    this.publisher = new Publisher(this)
    this.consumerTimeout = new ConsumerTimeout(this.broker, this.unacked, (queue) =>
      this.#failedLater(this.#timedOut(queue)),
    )
  }

  /** The consumers by consumer tag. */
  get consumers(): ReadonlyMap<string, ChannelConsumer> {
    return this.#consumers
  }

  get isOpen(): boolean {
    return this.#state === 'open'
  }

  get host(): VirtualHost {
    return this.connection.host
  }

  get link(): ClientLink {
    return this.connection.link
  }

  get frameBytesMax(): number {
    return this.connection.frameBytesMax
  }

  /** True if the channel's limits allow another delivery. */
  takesDeliveries(isNoAck: boolean): boolean {
    if (this.#state !== 'open' || this.link.isFull) return false
    const { size } = this.unacked
    const isAtPrefetch = this.sharedPrefetch > 0 && this.prefetched >= this.sharedPrefetch
    // AMQP exempts no-ack consumers from the prefetch. RabbitMQ pauses them with the rest of the channel.
    if (isNoAck) return !(isAtPrefetch && this.broker.strictness.isStrict)
    if (isAtPrefetch) return false
    return size < UNACKED_GUARANTEED || size < this.broker.unacked.remaining * UNACKED_SHARE
  }

  /** Handles one frame. A channel error closes the channel; a connection error is thrown. */
  frame(type: number, bytes: Uint8Array, start: number, end: number): void {
    const method = type === FRAME_TYPE.METHOD ? methodKeyAt(bytes, start) : 0
    if (this.#state === 'closing') {
      this.#whileClosing(method)
      return
    }
    this.#method = method
    try {
      if (method === PUBLISH) this.publisher.begin(bytes, start, end)
      else if (type === FRAME_TYPE.HEADER) this.publisher.header(bytes, start, end)
      else if (type === FRAME_TYPE.BODY) this.publisher.body(bytes, start, end)
      else {
        this.publisher.checkIdle()
        handleMethod(this, readMethod(bytes, start, end))
      }
    } catch (error) {
      this.#failed(error)
    }
  }

  reply<Name extends MethodName>(name: Name, fields: MethodFields<Name>): void {
    writeMethod(this.link.writer, this.number, name, fields)
  }

  /** Runs `step` once all earlier publishes and topology changes are applied. The connection is paused until then. */
  afterLog(step: () => void): void {
    this.#wait((passed) => this.broker.journal.barrier(passed), step)
  }

  /**
   * Like `afterLog`, for a method that reads the contents of a queue: also waits until the queue has applied its TTL and
   * length limit to the messages published before.
   */
  afterDispatch(queueName: string, step: () => void): void {
    this.afterLog(() => {
      const queue = this.host.queues.get(queueName || this.lastQueue)
      if (queue === undefined || !(queue.isAwake || queue.isOverLimit || !this.broker.holdsLease)) step()
      else
        this.#wait(
          (done) => this.broker.afterDispatch(queue, done),
          () => (queue.isDeleted ? this.afterLog(step) : step()),
        )
    })
  }

  /** Starts a change with `begin`, and runs `step` once it is applied. */
  change(begin: (changed: Changed) => void, step: () => void): void {
    this.#wait(begin, step)
  }

  addConsumer(consumer: ChannelConsumer): void {
    this.#consumers.set(consumer.tag, consumer)
    this.broker.opened.change(this.connection, 1)
  }

  /** Removes a consumer from the channel, but not from its queue. */
  removeConsumer(tag: string): void {
    if (this.#consumers.delete(tag)) this.broker.opened.change(this.connection, -1)
    if (this.replyConsumer?.tag !== tag) return
    this.broker.replies.remove(this.replyConsumer.name)
    this.replyConsumer = undefined
  }

  /** Frees prefetch capacity after the client has settled a delivery. */
  settled(consumer: ChannelConsumer | undefined): void {
    consumer?.settled()
    if (this.sharedPrefetch > 0 || this.unacked.size >= UNACKED_GUARANTEED - 1) this.mayDispatch()
  }

  /** Offers messages to the channel's consumers in the next tick. */
  mayDispatch(): void {
    if (this.#consumers.size > 0) this.broker.resume(this)
  }

  /** Requeues the unacknowledged deliveries, except those that the open transaction has acknowledged or rejected. */
  requeueAll(): void {
    const { transaction, unacked } = this
    if (transaction === undefined) unacked.settleUpTo(0, this.requeue)
    else
      for (const tag of unacked.tagsBetween(1, unacked.nextTag))
        if (transaction.isUnacked(tag)) unacked.settle(tag, this.requeue)
  }

  readonly requeue = (
    queue: Queue,
    level: number,
    sequence: number,
    consumer: ChannelConsumer | undefined,
  ): void => {
    queue.requeue(level, sequence)
    this.settled(consumer)
  }

  /** Cancels a consumer whose queue was deleted, and notifies the client if it supports that. */
  consumerCancelled({ tag }: ChannelConsumer): void {
    this.removeConsumer(tag)
    if (this.#state === 'open' && this.connection.supportsConsumerCancel)
      this.reply('basic.cancel', { consumerTag: tag, noWait: true })
  }

  /** Closes the channel: cancels its consumers, rolls back its transaction, and requeues its deliveries. */
  close(): void {
    if (this.#state === 'open') this.#end()
    this.#state = 'closed'
    if (this.broker.journal.expedite()) this.broker.schedule()
  }

  /** Throws `MQ_PRECONDITION_FAILED` if the virtual host has reached `maxObjects`. */
  checkObjectLimit(): void {
    const { maxObjects } = this.broker.options
    if (this.host.size >= maxObjects)
      throw mqError(
        'MQ_PRECONDITION_FAILED',
        `vhost '${this.host.name}' has ${maxObjects} queues, exchanges and bindings (${settingOf('maxObjects')})`,
      )
  }

  #wait(begin: (ended: Changed) => void, step: () => void): void {
    const method = this.#method
    const release = this.connection.hold()
    begin((error) => {
      if (this.#state === 'open') {
        this.#method = method
        try {
          if (error) throw error
          if (this.broker.state.hosts.get(this.host.name) !== this.host)
            throw mqError('MQ_CONNECTION_FORCED', `vhost '${this.host.name}' was deleted`)
          step()
        } catch (thrown) {
          this.#failedLater(thrown)
        }
      }
      release()
    })
  }

  /** Handles an error outside `frame`, where no caller would catch a connection error. */
  #failedLater(error: unknown): void {
    try {
      this.#failed(error)
    } catch (hard) {
      this.connection.refuse(hard)
    }
  }

  #failed(error: unknown): void {
    const known = replyError(error)
    if (known === undefined || REPLY_CODES[known.code].closes === 'connection') throw error
    const isCheck = known.code === 'MQ_NOT_FOUND' && DECLARATIONS.includes(this.#method)
    this.link.channelRefused?.(this.number, known, isCheck)
    this.#end()
    this.#state = 'closing'
    const { number: replyCode } = REPLY_CODES[known.code]
    const classId = this.#method >>> 16
    const methodId = this.#method & 0xffff
    this.reply('channel.close', { replyCode, replyText: replyText(known), classId, methodId })
  }

  #timedOut({ name, settings }: Queue): FenbuError {
    const timeoutMs = settings.consumerTimeoutMs ?? this.broker.options.consumerTimeoutMs
    const setting =
      settings.consumerTimeoutMs === undefined ? settingOf('consumerTimeoutMs') : 'x-consumer-timeout'
    return mqError(
      'MQ_PRECONDITION_FAILED',
      `delivery acknowledgement on channel ${this.number} timed out after ${timeoutMs} ms (${setting}) in queue '${name}'`,
    )
  }

  #end(): void {
    for (const consumer of this.#consumers.values()) consumer.queue.removeConsumer(consumer)
    this.broker.opened.change(this.connection, -this.#consumers.size)
    this.#consumers.clear()
    if (this.replyConsumer) this.removeConsumer(this.replyConsumer.tag)
    this.transaction?.rollback()
    this.transaction = undefined
    this.consumerTimeout.close()
    this.requeueAll()
    this.unacked.close()
    this.publisher.close()
  }

  /** Discards all frames except `channel.close` and `channel.close-ok`, as AMQP requires. */
  #whileClosing(method: number): void {
    if (method === CLOSE) this.reply('channel.close-ok', {})
    if (method === CLOSE || method === CLOSE_OK) this.connection.channelClosed(this, method === CLOSE)
  }
}
