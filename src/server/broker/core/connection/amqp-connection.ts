import { isFenbuError } from '../../../../platform/base/index.ts'
import type { FieldTable, MethodFields, MethodName } from '../../../../protocols/amqp/index.ts'
import {
  channelOf,
  FRAME_END,
  FRAME_TYPE,
  isProtocolHeader,
  methodKeyAt,
  mqError,
  PROTOCOL_HEADER,
  readMethod,
  replyError,
  writeMethod,
} from '../../../../protocols/amqp/index.ts'
import type { Broker, HeldPublisher } from '../broker.ts'
import { Channel } from '../channel/channel.ts'
import { settingOf } from '../limit-settings.ts'
import type { Queue, QueueOwner } from '../queue/queue.ts'
import type { Exchange } from '../topology/exchange.ts'
import type { VirtualHost } from '../topology/virtual-host.ts'
import type { Access, User } from '../users.ts'
import type { ClientLink } from './client-link.ts'
import { writeConnectionClose } from './control-frames.ts'
import { Handshake } from './handshake.ts'
import type { QuotaHolder } from './shared-quota.ts'

const CHANNEL_OPEN = (20 << 16) | 10
const CHANNEL_CLOSE_OK = (20 << 16) | 41
const HEARTBEAT: Uint8Array = Uint8Array.of(FRAME_TYPE.HEARTBEAT, 0, 0, 0, 0, 0, 0, FRAME_END)

/** The protocol state of one client connection: runs the handshake, then passes frames to its channels. */
export class AmqpConnection implements QueueOwner, HeldPublisher, QuotaHolder {
  readonly broker: Broker
  readonly link: ClientLink
  readonly ownQueues: Set<Queue> = new Set()
  /** True if the current batch of frames contained a message. */
  hasPublished = false
  readonly #handshake: Handshake
  readonly #channels = new Map<number, Channel>()
  /** Closed channels on which the client has yet to answer the broker's `channel.close`. */
  readonly #awaitingCloseOk = new Set<number>()
  #isClosed = false
  #isShuttingDown = false
  #holds = 0
  /** Resumes reading; set while the connection is paused by back-pressure. */
  #resume: (() => void) | undefined
  #isBlocked = false
  /** Class and method id of the current method, for `connection.close`. */
  #method = 0

  /** With `login`, the connection is open without a handshake. */
  constructor(broker: Broker, link: ClientLink, login?: { readonly user: User; readonly host: VirtualHost }) {
    this.broker = broker
    this.link = link
    this.#handshake = new Handshake(broker, link)
    if (login) this.#handshake.skip(login.user, login.host)
  }

  get userName(): string {
    return this.#handshake.user.name
  }

  get host(): VirtualHost {
    return this.#handshake.host
  }

  get frameBytesMax(): number {
    return this.#handshake.frameBytesMax
  }

  /** True between the handshake and the close. */
  get isOpen(): boolean {
    return this.#handshake.isDone && !this.#isClosed
  }

  /** True if the client was sent `connection.blocked`. */
  get isBlocked(): boolean {
    return this.#isBlocked
  }

  /** The channels by number. */
  get channels(): ReadonlyMap<number, Channel> {
    return this.#channels
  }

  get clientProperties(): FieldTable {
    return this.#handshake.clientProperties
  }

  get heartbeatSeconds(): number {
    return this.#handshake.heartbeatSeconds
  }

  /** True if the client accepts `basic.cancel` when a queue is deleted. */
  get supportsConsumerCancel(): boolean {
    return this.#handshake.supports('consumer_cancel_notify')
  }

  /** Handles one frame. A protocol error closes the channel or the connection. */
  frame(bytes: Uint8Array, start: number, end: number): void {
    if (this.#isClosed) return
    try {
      if (this.#handshake.hasBegun) this.#frame(bytes, start, end)
      else this.#handshake.begin(bytes, start)
    } catch (error) {
      this.refuse(error)
    }
  }

  /** Called after each batch of frames. Pauses a publisher if the broker is overloaded. */
  batchEnd(): void {
    if (!this.hasPublished) return
    this.hasPublished = false
    if (this.broker.isOverloaded) this.pausePublishing()
  }

  /** Stops reading from the client until the broker accepts messages again. */
  pausePublishing(): void {
    if (this.#resume !== undefined) return
    this.#resume = this.hold()
    this.broker.holdPublisher(this)
  }

  /** Sends `connection.blocked` if the client supports it. */
  blocked(reason: string): void {
    if (this.#isClosed || this.#isBlocked || !this.#handshake.supports('connection.blocked')) return
    this.#isBlocked = true
    this.#send('connection.blocked', { reason })
  }

  released(): void {
    if (this.#isBlocked && !this.#isClosed) this.#send('connection.unblocked', {})
    this.#isBlocked = false
    const resume = this.#resume
    this.#resume = undefined
    resume?.()
  }

  /**
   * Sends `connection.close` for a protocol error and closes the connection. Rethrows any other error, which is a bug.
   */
  refuse(error: unknown): void {
    if (this.#isClosed) return
    const known = replyError(error) ?? limitError(error)
    if (known === undefined) throw error
    if (!this.#isShuttingDown) this.link.connectionRefused?.(known)
    if (!this.#handshake.hasBegun) this.link.writer.bytes(PROTOCOL_HEADER)
    else if (this.#handshake.reportsErrors) writeConnectionClose(this.link.writer, known, this.#method)
    this.closed()
    this.link.end()
  }

  /** Closes the connection at the end of the tick, since one of its frames may be in progress now. */
  quotaExceeded(reason: string): void {
    this.broker.atTickEnd({ tickEnded: () => this.refuse(mqError('MQ_RESOURCE_ERROR', reason)) })
  }

  /** Graceful shutdown: stops reading, confirms the accepted messages, and closes. */
  shutDown(): void {
    this.#isShuttingDown = true
    this.hold()
    const close = (): void =>
      this.refuse(mqError('MQ_CONNECTION_FORCED', "broker forced connection closure with reason 'shutdown'"))
    this.broker.atTickEnd({ tickEnded: () => this.broker.journal.barrier(close) })
  }

  /** Closes the channels and deletes the exclusive queues after the connection has ended. */
  closed(): void {
    if (this.#isClosed) return
    this.#isClosed = true
    for (const channel of this.#channels.values()) channel.close()
    this.broker.opened.change(this, -this.#channels.size)
    this.#channels.clear()
    for (const queue of [...this.ownQueues]) this.broker.changes.deleteQueue(queue, () => undefined)
  }

  /** Resumes deliveries when the write buffer has drained. */
  writable(): void {
    for (const channel of this.#channels.values()) channel.mayDispatch()
  }

  heartbeat(): void {
    this.link.writer.bytes(HEARTBEAT)
  }

  /** Pauses reading until the returned function is called. */
  hold(): () => void {
    if (this.#holds++ === 0) this.link.hold()
    return () => {
      if (--this.#holds === 0 && !this.#isClosed) this.link.release()
    }
  }

  /** Throws `MQ_ACCESS_REFUSED` unless the user has this permission on the queue or exchange. */
  checkPermission(access: Access, given: string, what: 'queue' | 'exchange'): void {
    // As in RabbitMQ, permissions know the default exchange by this name.
    const name = what === 'exchange' && given === '' ? 'amq.default' : given
    if (this.#handshake.user.may(access, this.host.name, name)) return
    throw mqError(
      'MQ_ACCESS_REFUSED',
      `${access} access to ${what} '${name}' in vhost '${this.host.name}' refused for user '${this.userName}'`,
    )
  }

  /** Throws `MQ_ACCESS_REFUSED` if the user's topic permissions exclude the key. As in RabbitMQ, they apply only to the type `topic`. */
  checkTopicPermission(access: 'write' | 'read', { name, type }: Exchange, routingKey: string): void {
    if (type !== 'topic' || this.#handshake.user.mayUseTopic(access, this.host.name, name, routingKey)) return
    throw mqError(
      'MQ_ACCESS_REFUSED',
      `${access} access to topic '${routingKey}' in exchange '${name}' in vhost '${this.host.name}' refused for user '${this.userName}'`,
    )
  }

  /** `hasCrossed`: both sides sent `channel.close`, so each answers the other's with `channel.close-ok`. */
  channelClosed(channel: Channel, hasCrossed = false): void {
    if (hasCrossed) this.#awaitingCloseOk.add(channel.number)
    channel.close()
    if (this.#channels.delete(channel.number)) this.broker.opened.change(this, -1)
  }

  #frame(bytes: Uint8Array, start: number, end: number): void {
    if (bytes[end - 1] !== FRAME_END || isProtocolHeader(bytes, start))
      throw mqError('MQ_FRAME_ERROR', 'invalid frame-end octet')
    if (end - start > this.frameBytesMax)
      throw mqError(
        'MQ_FRAME_ERROR',
        `a frame of ${end - start} bytes exceeds the negotiated frame_max (${this.frameBytesMax})`,
      )
    const type = bytes[start]!
    const number = channelOf(bytes, start)
    const channel = this.#channels.get(number)
    if (type === FRAME_TYPE.HEARTBEAT) {
      if (number !== 0) throw mqError('MQ_UNEXPECTED_FRAME', `a heartbeat on channel ${number}`)
    } else if (channel !== undefined) channel.frame(type, bytes, start, end)
    else if (number === 0) this.#control(type, bytes, start, end)
    else this.#openChannel(type, number, bytes, start)
  }

  /** Handles a frame on channel 0. */
  #control(type: number, bytes: Uint8Array, start: number, end: number): void {
    if (type !== FRAME_TYPE.METHOD) throw mqError('MQ_UNEXPECTED_FRAME', 'a message on channel 0')
    this.#method = methodKeyAt(bytes, start)
    this.#handshake.checkFrameSize(end - start)
    const method = readMethod(bytes, start, end)
    if (method.name === 'connection.close') this.#close()
    else if (!this.#handshake.isDone) this.#finishLater(this.#handshake.take(method))
    else if (method.name === 'connection.update-secret') this.#send('connection.update-secret-ok', {})
    else if (method.name !== 'connection.close-ok')
      throw mqError('MQ_COMMAND_INVALID', `${method.name} on channel 0`)
  }

  /** Pauses reading until the rest of a handshake step has run. */
  #finishLater(rest: Promise<() => void> | undefined): void {
    if (rest === undefined) return
    const resume = this.hold()
    void rest
      .then((finish) => this.#isClosed || finish())
      .catch((error: unknown) => this.refuse(error))
      .finally(resume)
  }

  #openChannel(type: number, number: number, bytes: Uint8Array, start: number): void {
    const { isDone, maxChannels } = this.#handshake
    this.#method = type === FRAME_TYPE.METHOD ? methodKeyAt(bytes, start) : 0
    if (this.#awaitingCloseOk.delete(number) && this.#method === CHANNEL_CLOSE_OK) return
    if (!isDone || this.#method !== CHANNEL_OPEN)
      throw mqError('MQ_CHANNEL_ERROR', `expected 'channel.open' on channel ${number}`)
    if (number > maxChannels || this.#channels.size >= maxChannels) {
      const setting =
        maxChannels < this.broker.options.maxChannels ? "the client's" : settingOf('maxChannels')
      throw mqError(
        'MQ_NOT_ALLOWED',
        `number of channels opened (${number}) has reached the negotiated channel_max (${maxChannels}); raise ${setting}`,
      )
    }
    this.#channels.set(number, new Channel(this, number))
    this.broker.opened.change(this, 1)
    writeMethod(this.link.writer, number, 'channel.open-ok', { channelId: NOTHING })
  }

  #close(): void {
    this.closed()
    this.#send('connection.close-ok', {})
    this.link.end()
  }

  #send<Name extends MethodName>(name: Name, fields: MethodFields<Name>): void {
    writeMethod(this.link.writer, 0, name, fields)
  }
}

/** Converts a transport error, such as an oversized frame, to `MQ_FRAME_ERROR`. */
function limitError(error: unknown): ReturnType<typeof replyError> {
  if (!isFenbuError(error)) return undefined
  return replyError(mqError('MQ_FRAME_ERROR', error.message, { cause: error }))
}

const NOTHING = new Uint8Array(0)
