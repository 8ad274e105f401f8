import { type FenbuError, isFenbuError, type Timer } from '../../base/index.ts'
import type { ByteWriter } from '../../bytes/index.ts'
import type { Connection, ConnectionHandler, ConnectionWorld } from '../../host/index.ts'
import {
  type AnyMethod,
  channelOf,
  errorCodeOf,
  FRAME_BYTES_MIN,
  FRAME_END,
  FRAME_TYPE,
  type MethodFields,
  type MethodName,
  mqError,
  PROTOCOL_HEADER,
  readMethod,
  writeMethod,
} from '../core/index.ts'
import { Channel, type ChannelHandlers } from './channel.ts'
import { type Introduction, introduce, productOf, tuned } from './client-handshake.ts'
import { mqClientError } from './errors.ts'
import { Topology } from './topology.ts'

/** What a connection tells the line that it belongs to. */
export interface LinkOwner {
  /** The broker has let the client in. */
  opened(): void
  /** It takes no messages for now, for this reason; undefined: it does again. */
  blocked(reason: string | undefined): void
  /** Called once. Whatever waited on a channel was told before. */
  closed(reason: FenbuError): void
}

export interface LinkSetup {
  readonly introduction: Introduction
  readonly virtualHost: string
  readonly world: ConnectionWorld
}

const HEARTBEAT = Uint8Array.of(FRAME_TYPE.HEARTBEAT, 0, 0, 0, 0, 0, 0, FRAME_END)
/** How long the broker has to answer a farewell. */
const CLOSE_TIMEOUT_MS = 2_000

/** One connection to a broker: the handshake, then channels. */
export class BrokerLink implements ConnectionHandler {
  frameBytesMax: number = FRAME_BYTES_MIN
  /** Such as `RabbitMQ 3.10.8`. */
  product = ''
  readonly topology: Topology = new Topology(this)
  readonly #connection: Connection
  readonly #setup: LinkSetup
  readonly #owner: LinkOwner
  readonly #channels = new Map<number, Channel>()
  /** The method that may come next, until the handshake is over. */
  #expected: MethodName | undefined = 'connection.start'
  #channelsMax = 0
  #idleTimeoutMs = 0
  #lastChannel = 0
  #heartbeat: Timer | undefined
  /** What the broker closed the connection with: says more than that the socket ended. */
  #refusal: FenbuError | undefined
  #isClosing = false
  #isGone = false
  #gone!: () => void
  readonly #whenGone: Promise<void>

  constructor(connection: Connection, setup: LinkSetup, owner: LinkOwner) {
    this.#connection = connection
    this.#setup = setup
    this.#owner = owner
    this.#whenGone = new Promise((resolve) => {
      this.#gone = resolve
    })
  }

  start(): void {
    this.#connection.start(this)
    this.writer.bytes(PROTOCOL_HEADER)
  }

  get writer(): ByteWriter {
    return this.#connection.writer
  }

  /** Whether channels that end now end with it. */
  get isOver(): boolean {
    return this.#isGone || this.#refusal !== undefined
  }

  /** Opens a channel. Rejects with `MQ_…`. */
  async channel(handlers: ChannelHandlers): Promise<Channel> {
    const channel = new Channel(this, this.#freeNumber(), handlers)
    this.#channels.set(channel.number, channel)
    await channel.call('channel.open')
    return channel
  }

  /** Says farewell and resolves once the connection is gone. */
  async close(): Promise<void> {
    if (!this.#isClosing && !this.#connection.closed) {
      this.#isClosing = true
      this.#send('connection.close', { replyCode: 200, replyText: 'done', classId: 0, methodId: 0 })
      const timer = this.#setup.world.upkeep.after(CLOSE_TIMEOUT_MS, () => this.#connection.destroy())
      await this.#whenGone
      timer.cancel()
    } else await this.#whenGone
  }

  /** Ends it at once, because of what the broker does. */
  drop(reason: FenbuError): void {
    this.#refusal ??= reason
    this.#connection.destroy(reason)
  }

  // What the host says.

  frame(bytes: Uint8Array, start: number, end: number): void {
    if (bytes[start] === PROTOCOL_HEADER[0])
      throw mqError('MQ_NOT_IMPLEMENTED', 'the broker speaks another version of AMQP')
    if (bytes[end - 1] !== FRAME_END)
      throw mqError('MQ_FRAME_ERROR', 'a frame that does not end where it says')
    const type = bytes[start]!
    const number = channelOf(bytes, start)
    if (type === FRAME_TYPE.HEARTBEAT) return
    if (number === 0) this.#control(readMethod(bytes, start, end))
    else {
      const channel = this.#channels.get(number)
      if (channel === undefined)
        throw mqError('MQ_CHANNEL_ERROR', `a frame for channel ${number}, which is not open`)
      channel.frame(type, bytes, start, end)
    }
  }

  closed(reason: FenbuError): void {
    this.#isGone = true
    this.#heartbeat?.cancel()
    const lost =
      this.#refusal ??
      (this.#isClosing
        ? mqClientError('MQ_CLOSED', 'the client was closed')
        : mqClientError('MQ_CONNECTION_LOST', reason.message, { cause: reason }))
    for (const channel of [...this.#channels.values()]) channel.ended(lost)
    this.#channels.clear()
    this.#owner.closed(lost)
    this.#gone()
  }

  channelClosed(channel: Channel): void {
    this.#channels.delete(channel.number)
  }

  /** What concerns the connection as a whole. */
  #control(method: AnyMethod): void {
    const { name, fields } = method
    if (name === 'connection.close') this.#refused(fields)
    else if (name === 'connection.close-ok') this.#connection.end()
    else if (this.#expected !== undefined) this.#shakeHands(method)
    else if (name === 'connection.blocked') this.#owner.blocked(fields.reason)
    else if (name === 'connection.unblocked') this.#owner.blocked(undefined)
    else throw mqError('MQ_COMMAND_INVALID', `${name} from a broker`)
  }

  #shakeHands({ name, fields }: AnyMethod): void {
    if (name !== this.#expected) throw mqError('MQ_COMMAND_INVALID', `${name} where ${this.#expected} is due`)
    const { introduction, virtualHost } = this.#setup
    if (name === 'connection.start') {
      this.product = productOf(fields.serverProperties)
      this.#send('connection.start-ok', introduce(fields, introduction))
      this.#expected = 'connection.tune'
    } else if (name === 'connection.tune') {
      const agreed = tuned(fields, introduction)
      this.frameBytesMax = agreed.frameMax
      this.#channelsMax = agreed.channelMax
      this.#send('connection.tune-ok', agreed)
      this.#send('connection.open', { virtualHost, capabilities: '', insist: false })
      // Before the broker may expect the first: it counts from here.
      if (agreed.heartbeat > 0) this.#beat(agreed.heartbeat * 500)
      this.#idleTimeoutMs = agreed.heartbeat * 2_000
      this.#expected = 'connection.open-ok'
    } else {
      this.#expected = undefined
      this.#connection.established(this.#idleTimeoutMs)
      this.#owner.opened()
    }
  }

  #refused({ replyCode, replyText }: MethodFields<'connection.close'>): void {
    this.#refusal = mqError(
      errorCodeOf(replyCode),
      `the broker closed the connection: ${replyCode} ${replyText}`,
    )
    this.#send('connection.close-ok', {})
    this.#connection.end()
  }

  /** Also where other frames are sent: eight bytes are cheaper than a broker that gives up too early. */
  #beat(everyMs: number): void {
    this.#heartbeat = this.#setup.world.upkeep.after(everyMs, () => {
      this.writer.bytes(HEARTBEAT)
      this.#beat(everyMs)
    })
  }

  /** Numbers go round, so that a late frame for a channel that was closed meets no other. */
  #freeNumber(): number {
    if (this.#channels.size >= this.#channelsMax)
      throw mqError('MQ_RESOURCE_ERROR', `all ${this.#channelsMax} channels of the connection are open`)
    do this.#lastChannel = (this.#lastChannel % this.#channelsMax) + 1
    while (this.#channels.has(this.#lastChannel))
    return this.#lastChannel
  }

  #send<Name extends MethodName>(name: Name, fields: MethodFields<Name>): void {
    writeMethod(this.writer, 0, name, fields)
  }
}

/** Whether the broker answered, and its answer was no: asking again soon changes nothing. */
export function isRefusal(error: unknown): boolean {
  return ['MQ_ACCESS_REFUSED', 'MQ_NOT_ALLOWED', 'MQ_INVALID_PATH', 'MQ_NOT_FOUND'].some((code) =>
    isFenbuError(error, code),
  )
}
