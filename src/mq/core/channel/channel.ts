import type { FenbuError } from '../../../base/index.ts'
import type { Broker } from '../broker.ts'
import type { AmqpConnection } from '../connection/amqp-connection.ts'
import type { ClientLink } from '../connection/client-link.ts'
import { mqError } from '../errors.ts'
import type { Queue } from '../queue/queue.ts'
import type { Changed } from '../topology/topology-changes.ts'
import type { VirtualHost } from '../topology/virtual-host.ts'
import { FRAME_TYPE } from '../wire/frame.ts'
import { methodKeyAt, readMethod, writeMethod } from '../wire/method-codec.ts'
import type { MethodFields, MethodName } from '../wire/methods.ts'
import { REPLY_CODES, replyError, replyText } from '../wire/reply-codes.ts'
import type { ChannelConsumer } from './channel-consumer.ts'
import { handleMethod } from './method-handlers.ts'
import { Patience } from './patience.ts'
import { Publisher } from './publisher.ts'
import type { Transaction } from './transaction.ts'
import { Unacked } from './unacked.ts'

/** So many deliveries may wait for an acknowledgement on each channel, whatever the others have. */
const UNACKED_SURE = 1_000
/** Beyond that a channel may have such a share of the room that all others leave. */
const UNACKED_SHARE = 1 / 8
const PUBLISH = (60 << 16) | 40
const CLOSE = (20 << 16) | 40
const CLOSE_OK = (20 << 16) | 41

/**
 * One channel of a connection: methods and messages in their order, and what was delivered on it and is not settled. An
 * error that ends it leaves the others of the connection alone.
 */
export class Channel {
  readonly number: number
  readonly connection: AmqpConnection
  readonly broker: Broker
  readonly unacked: Unacked
  readonly publisher: Publisher
  /** For deliveries that have to be acknowledged. */
  readonly patience: Patience
  transaction: Transaction | undefined
  /** The prefetch of consumers that come from now on. */
  prefetch = 0
  /** Of all consumers together; 0: no limit. */
  sharedPrefetch = 0
  /** Unacknowledged deliveries to its consumers. Those of `basic.get` do not count towards a prefetch. */
  prefetched = 0
  /** The queue that was declared last: methods without a name mean it. */
  lastQueue = ''
  /** Where direct replies come to, if the client consumes them. */
  replyConsumer: { readonly tag: string; readonly name: string } | undefined
  readonly #consumers = new Map<string, ChannelConsumer>()
  /** `closing`: an error ended it, and the client has not said that it knows. */
  #state: 'open' | 'closing' | 'closed' = 'open'
  /** Class and method of what is being done, which an error names. */
  #method = 0

  constructor(connection: AmqpConnection, number: number) {
    this.connection = connection
    this.number = number
    this.broker = connection.broker
    this.unacked = new Unacked((bySlots) => this.broker.unacked.change(connection, bySlots))
    this.publisher = new Publisher(this)
    this.patience = new Patience(this.broker, this.unacked, () => this.#failedLater(this.#timedOut()))
  }

  /** By tag. */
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

  /** Whether a consumer may be handed a message now, for all that the channel knows. */
  takesDeliveries(isAutomatic: boolean): boolean {
    if (this.#state !== 'open' || this.link.isFull) return false
    const { size } = this.unacked
    const isAtPrefetch = this.sharedPrefetch > 0 && this.prefetched >= this.sharedPrefetch
    // AMQP exempts no-ack consumers from the prefetch. RabbitMQ pauses them with the rest of the channel.
    if (isAutomatic) return !(isAtPrefetch && this.broker.strictness.isStrict)
    if (isAtPrefetch) return false
    return size < UNACKED_SURE || size < this.broker.unacked.left * UNACKED_SHARE
  }

  /** Takes one frame. An error that ends the connection is thrown; one that ends the channel is dealt with here. */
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

  /** Runs `step` once all that the broker took before can be seen; the client is not read from until then. */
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
      if (queue === undefined || !(queue.isAwake || queue.isOverLimit)) step()
      else
        this.#wait(
          (done) => this.broker.afterDispatch(queue, done),
          () => (queue.isDeleted ? this.afterLog(step) : step()),
        )
    })
  }

  /** Runs `step` once the change is made, which `begin` begins. */
  change(begin: (changed: Changed) => void, step: () => void): void {
    this.#wait(begin, step)
  }

  addConsumer(consumer: ChannelConsumer): void {
    this.#consumers.set(consumer.tag, consumer)
    this.broker.opened.change(this.connection, 1)
  }

  /** Its queue is not told. */
  removeConsumer(tag: string): void {
    if (this.#consumers.delete(tag)) this.broker.opened.change(this.connection, -1)
    if (this.replyConsumer?.tag !== tag) return
    this.broker.replies.remove(this.replyConsumer.name)
    this.replyConsumer = undefined
  }

  /** One delivery was settled by the client. */
  settled(consumer: ChannelConsumer | undefined): void {
    consumer?.settled()
    if (this.sharedPrefetch > 0 || this.unacked.size >= UNACKED_SURE - 1) this.mayDispatch()
  }

  /** Its consumers may take messages again. */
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
    queue.return(level, sequence)
    this.settled(consumer)
  }

  /** The queue of a consumer is gone. */
  consumerCancelled({ tag }: ChannelConsumer): void {
    this.removeConsumer(tag)
    if (this.#state === 'open' && this.connection.knowsConsumerCancel)
      this.reply('basic.cancel', { consumerTag: tag, noWait: true })
  }

  /** The channel ends, with all that belongs to it. */
  close(): void {
    if (this.#state === 'open') this.#end()
    this.#state = 'closed'
  }

  /** Throws `MQ_PRECONDITION_FAILED` if the virtual host may not have another queue, exchange or binding. */
  checkRoom(): void {
    const { maxObjects } = this.broker.options
    if (this.host.size >= maxObjects)
      throw mqError(
        'MQ_PRECONDITION_FAILED',
        `vhost '${this.host.name}' has ${maxObjects} queues, exchanges and bindings (maxObjects)`,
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
          step()
        } catch (thrown) {
          this.#failedLater(thrown)
        }
      }
      release()
    })
  }

  /** Not while a frame is taken: nobody else would hear of it. */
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
    this.#end()
    this.#state = 'closing'
    const { number: replyCode } = REPLY_CODES[known.code]
    const classId = this.#method >>> 16
    const methodId = this.#method & 0xffff
    this.reply('channel.close', { replyCode, replyText: replyText(known), classId, methodId })
  }

  #timedOut(): FenbuError {
    const { consumerTimeoutMs } = this.broker.options
    return mqError(
      'MQ_PRECONDITION_FAILED',
      `delivery acknowledgement on channel ${this.number} timed out (consumerTimeoutMs is ${consumerTimeoutMs})`,
    )
  }

  #end(): void {
    for (const consumer of this.#consumers.values()) consumer.queue.removeConsumer(consumer)
    this.broker.opened.change(this.connection, -this.#consumers.size)
    this.#consumers.clear()
    if (this.replyConsumer) this.removeConsumer(this.replyConsumer.tag)
    this.transaction?.rollback()
    this.transaction = undefined
    this.patience.close()
    this.requeueAll()
    this.unacked.close()
    this.publisher.close()
  }

  /** What the client sent before it knew is dropped. */
  #whileClosing(method: number): void {
    if (method === CLOSE) this.reply('channel.close-ok', {})
    if (method === CLOSE || method === CLOSE_OK) this.connection.channelClosed(this, method === CLOSE)
  }
}
