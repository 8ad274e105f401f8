import {
  EMPTY_TABLE,
  type FieldTable,
  mqError,
  PROPERTY_FLAG,
  REPLY_CODES,
} from '../../../../protocols/amqp/index.ts'
import { writeReturn } from '../content-writer.ts'
import { rewrittenMessage } from '../message-writer.ts'
import type { Queue } from '../queue/queue.ts'
import { DIRECT_REPLY_TO } from '../topology/direct-replies.ts'
import type { Exchange } from '../topology/exchange.ts'
import { checkRoutes, routesIn } from '../topology/extra-routes.ts'
import { route } from '../topology/router.ts'
import type { Channel } from './channel.ts'
import { Confirms } from './confirms.ts'
import { IncomingMessage } from './incoming-message.ts'

const NO_ROUTE = REPLY_CODES.MQ_NO_ROUTE
const ROUTING_HEADERS = ['CC', 'BCC'] as const

/** Result of routing a message. A transaction keeps it until the commit. */
export interface Destination {
  readonly queues: readonly Queue[]
  /** Name of the direct reply consumer that the message is addressed to. */
  readonly replyName: string | undefined
  readonly isMandatory: boolean
}

/** The publishing side of a channel: assembles messages, routes them to queues, and confirms them. */
export class Publisher {
  readonly #channel: Channel
  readonly #message: IncomingMessage
  #confirms: Confirms | undefined
  /** Sequence number of the last message that got `basic.ack` or `basic.nack`. */
  #answered = 0
  #isFlushScheduled = false
  /**
   * Cache of the last message's exchange, with permissions checked, and of its queues if only the routing key chose
   * them.
   */
  #exchange: Exchange | undefined
  #queues: readonly Queue[] | undefined
  #version = 0

  constructor(channel: Channel) {
    this.#channel = channel
    const { broker, connection } = channel
    this.#message = new IncomingMessage(broker.retainedBuffers, (byBytes) =>
      broker.partial.change(connection, byBytes),
    )
  }

  get isConfirming(): boolean {
    return this.#confirms !== undefined
  }

  /** Enables publisher confirms. */
  select(): void {
    this.#confirms ??= new Confirms(this.#channel.broker.journal, (upTo, isMultiple, isAck) => {
      if (isAck) this.#channel.host.counters.confirm += upTo - this.#answered
      this.#answered = upTo
      const fields = { deliveryTag: upTo, multiple: isMultiple }
      if (isAck) this.#channel.reply('basic.ack', fields)
      else this.#channel.reply('basic.nack', { ...fields, requeue: false })
    })
  }

  /** Throws `MQ_UNEXPECTED_FRAME` if a message is incomplete: no method may come between its frames. */
  checkIdle(): void {
    if (!this.#message.isIdle)
      throw mqError('MQ_UNEXPECTED_FRAME', 'a method between the frames of a message')
  }

  begin(bytes: Uint8Array, start: number, end: number): void {
    this.checkIdle()
    const message = this.#message
    const isRepeated = message.begin(bytes, start, end)
    // Before the content is read: otherwise every new connection could add messages to a full disk.
    if (this.#channel.broker.hasAlarm) this.#channel.connection.pausePublishing()
    const { version } = this.#channel.host
    if (isRepeated && version === this.#version && this.#exchange !== undefined) return
    this.#findExchange()
  }

  header(bytes: Uint8Array, start: number, end: number): void {
    if (this.#message.header(bytes, start, end, this.#channel.broker.options.maxMessageBytes)) this.#publish()
  }

  body(bytes: Uint8Array, start: number, end: number): void {
    if (this.#message.body(bytes, start, end)) this.#publish()
  }

  /** Sends the confirms that are due. */
  tickEnded(): void {
    this.#isFlushScheduled = false
    this.#confirms?.flush()
  }

  close(): void {
    this.#message.clear()
    this.#exchange = undefined
    this.#confirms?.close()
  }

  /** Delivers a routed message, or returns a mandatory one that has no recipient. False if a full queue refused it. */
  send(bytes: Uint8Array, { queues, replyName, isMandatory }: Destination): boolean {
    const reply = replyName === undefined ? undefined : this.#channel.broker.replies.find(replyName)
    const { counters } = this.#channel.host
    counters.publish++
    if (this.#confirms) counters.publishToConfirm++
    if (reply) counters.route++
    else if (queues.length > 0) counters.route += queues.length
    else if (isMandatory) counters.returnUnroutable++
    else counters.dropUnroutable++
    if (reply) reply(bytes, 0)
    else if (queues.length === 0 && isMandatory) this.#return(bytes)
    return this.#enqueue(bytes, queues)
  }

  /**
   * Adds the message to its queues and assigns its confirm sequence number. Returns false if a full queue rejected it.
   */
  #enqueue(bytes: Uint8Array, queues: readonly Queue[]): boolean {
    const { broker } = this.#channel
    const confirms = this.#confirms
    confirms?.published()
    if (confirms && !this.#isFlushScheduled) {
      this.#isFlushScheduled = true
      broker.atTickEnd(this)
    }
    let taking = queues
    if (queues.some((queue) => queue.refuses(bytes, 0))) {
      taking = queues.filter((queue) => !queue.refuses(bytes, 0))
      confirms?.refused()
    }
    if (taking.length > 0 && broker.enqueue(taking, bytes, 0)) confirms?.logged()
    if (taking === queues) return true
    // Dead-letter last: a dead letter could use up the capacity that was just checked for this message.
    for (const queue of queues) if (!taking.includes(queue)) queue.refuse(bytes)
    return false
  }

  #findExchange(): void {
    this.#version = this.#channel.host.version
    this.#queues = undefined
    this.#exchange = undefined
    this.#exchange = this.#open(this.#message.exchange)
  }

  #open(name: string): Exchange {
    const { host, connection } = this.#channel
    connection.checkPermission('write', name, 'exchange')
    const exchange = host.exchanges.get(name)
    if (exchange === undefined) throw mqError('MQ_NOT_FOUND', `no exchange '${name}' in vhost '${host.name}'`)
    if (exchange.isInternal)
      throw mqError(
        'MQ_ACCESS_REFUSED',
        `cannot publish to internal exchange '${name}' in vhost '${host.name}'`,
      )
    connection.checkTopicPermission('write', exchange, this.#message.routingKey)
    return exchange
  }

  #publish(): void {
    const message = this.#message
    const channel = this.#channel
    channel.connection.hasPublished = true
    let { bytes } = message
    if (message.properties & CHECKED_PROPERTIES) bytes = this.#checked(bytes)
    const { routingKey, exchange, isMandatory } = message
    const replyName = exchange === '' && channel.broker.replies.isReply(routingKey) ? routingKey : undefined
    const destination = { queues: replyName === undefined ? this.#route() : [], replyName, isMandatory }
    if (channel.transaction) channel.transaction.publish(bytes, destination)
    else this.send(bytes, destination)
    message.done()
  }

  #route(): readonly Queue[] {
    const message = this.#message
    const { host } = this.#channel
    // The exchange may have been deleted or replaced while the connection was paused within this message.
    if (this.#version !== host.version) this.#findExchange()
    const exchange = this.#exchange!
    if (message.properties & PROPERTY_FLAG.headers) {
      let headers: FieldTable | undefined
      const readHeaders = (): FieldTable => {
        headers ??= message.headers()
        return headers
      }
      const more = message.hasExtraRoutes ? routesIn(readHeaders()) : []
      checkRoutes(more)
      for (const key of more) this.#channel.connection.checkTopicPermission('write', exchange, key)
      return route(host, exchange, message.routingKey, message.bytes, readHeaders, more)
    }
    if (this.#queues) return this.#queues
    const queues = route(host, exchange, message.routingKey, message.bytes, () => EMPTY_TABLE)
    this.#queues = exchange.cachedRoute(message.routingKey, host.version)
    return queues
  }

  /** Validates `user_id`, `reply_to`, CC and BCC. Returns the message, rewritten if it uses direct reply-to or BCC. */
  #checked(bytes: Uint8Array): Uint8Array {
    const message = this.#message
    const { broker, connection, replyConsumer } = this.#channel
    const userId = message.text('userId')
    if (userId !== undefined && userId !== connection.userName)
      throw mqError(
        'MQ_PRECONDITION_FAILED',
        `user_id property set to '${userId}' but authenticated user was '${connection.userName}'`,
      )
    const isReplyTo = message.text('replyTo') === DIRECT_REPLY_TO
    if (isReplyTo && replyConsumer === undefined)
      throw mqError('MQ_PRECONDITION_FAILED', 'fast reply consumer does not exist')
    const headers = message.hasExtraRoutes ? message.headers() : EMPTY_TABLE
    for (const name of ROUTING_HEADERS)
      if (headers.has(name) && !Array.isArray(headers.get(name)))
        broker.strictness.violated(
          'CC type',
          `invalid message: header '${name}' must be an array of routing keys`,
        )
    const hidesRoutes = headers.has('BCC')
    if (!isReplyTo && !hidesRoutes) return bytes
    return rewrittenMessage(bytes, 0, message, {
      ...(hidesRoutes && { headers: new Map([['BCC', undefined]]) }),
      ...(isReplyTo && { replyTo: replyConsumer!.name }),
    })
  }

  #return(bytes: Uint8Array): void {
    const { link, number, frameBytesMax, broker } = this.#channel
    // Schedule the tick before the write, so that the confirm is flushed together with the return.
    broker.schedule()
    writeReturn(link.writer, number, NO_ROUTE.number, NO_ROUTE.name, bytes, 0, frameBytesMax)
  }
}

const CHECKED_PROPERTIES = PROPERTY_FLAG.userId | PROPERTY_FLAG.replyTo | PROPERTY_FLAG.headers
