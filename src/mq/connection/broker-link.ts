import {
  CloseDeadline,
  disconnectTimeMs,
  type FenbuError,
  isFenbuError,
  type Timer,
} from '../../platform/base/index.ts'
import type { ByteWriter } from '../../platform/bytes/index.ts'
import { withAccessReason } from '../../platform/engines/shared.ts'
import type { Connection, ConnectionHandler, ConnectionWorld } from '../../platform/host/index.ts'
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
} from '../../protocols/amqp/index.ts'
import { mqClientError } from '../errors.ts'
import { MarkerChannel } from '../failures/marker-channel.ts'
import { Topology, type TopologyHistory } from '../topology/topology.ts'
import { Channel, type ChannelHandlers } from './channel.ts'
import {
  failsOverEarly,
  type HandshakeSettings,
  idleTimeoutMs,
  productOf,
  replicasOf,
  startOk,
  tuneOk,
} from './client-handshake.ts'
import { Liveness } from './liveness.ts'

/** Events that a link reports to its `RecoveringConnection`. */
export interface LinkOwner {
  /** The handshake has completed. */
  opened(): void
  /** `connection.blocked` with its reason, or `connection.unblocked` (undefined). */
  blocked(reason: string | undefined): void
  /** Called once, after all channels have ended. */
  closed(reason: FenbuError): void
}

export interface LinkSetup {
  readonly handshake: HandshakeSettings
  readonly virtualHost: string
  readonly world: ConnectionWorld
  readonly history: TopologyHistory
}

const HEARTBEAT = Uint8Array.of(FRAME_TYPE.HEARTBEAT, 0, 0, 0, 0, 0, 0, FRAME_END)
/** Time limit for `connection.close-ok`, in ms. */
const CLOSE_TIMEOUT_MS = 2_000

/**
 * One AMQP connection over one socket: handshake, heartbeats, and dispatch of frames to channels. It is never reused;
 * `RecoveringConnection` creates a new one after each failure.
 */
export class BrokerLink implements ConnectionHandler {
  frameBytesMax: number = FRAME_BYTES_MIN
  /** Such as `RabbitMQ 3.10.8`. */
  product = ''
  /** Number of servers that hold a fenbu broker's durable queues; undefined for other brokers. */
  replicas: number | undefined
  /** The broker's reason, while it has blocked publishers. */
  blockedBy: string | undefined
  readonly topology: Topology
  readonly markers: MarkerChannel
  readonly liveness: Liveness
  readonly closeDeadline: CloseDeadline
  readonly #connection: Connection
  readonly #setup: LinkSetup
  readonly #owner: LinkOwner
  readonly #channels = new Map<number, Channel>()
  /** The next method of the handshake; undefined once it has completed. */
  #expected: MethodName | undefined = 'connection.start'
  #channelsMax = 0
  #idleTimeoutMs = 0
  #failsOverEarly = false
  /** Number of frames received. Heartbeats do not count, because a broker that reads nothing still sends them. */
  #answers = 0
  #lastChannel = 0
  #heartbeat: Timer | undefined
  /** The error from the broker's `connection.close`, which is more specific than the end of the socket. */
  #refusal: FenbuError | undefined
  #isClosing = false
  /** The reason why the socket has closed. */
  #lost: FenbuError | undefined
  #disconnected!: () => void
  readonly #whenDisconnected: Promise<void>

  constructor(connection: Connection, setup: LinkSetup, owner: LinkOwner) {
    this.#connection = connection
    this.#setup = setup
    this.#owner = owner
    this.closeDeadline = new CloseDeadline(setup.world.unrefTimers, () => this.#answers)
    this.liveness = new Liveness(setup.world.clock, connection.statistics)
    this.topology = new Topology(this, setup.world, setup.history)
    this.markers = new MarkerChannel((closed) => this.channel({ closed }), setup.world.unrefTimers)
    this.#whenDisconnected = new Promise((resolve) => {
      this.#disconnected = resolve
    })
  }

  /** Continues the handshake. The protocol header has been sent. */
  start(): void {
    this.#connection.start(this)
  }

  get writer(): ByteWriter {
    return this.#connection.bulkWriter
  }

  flush(): void {
    this.#connection.flush()
  }

  /** True if the connection has ended or is about to, so that a closed channel must not be reopened. */
  get isClosed(): boolean {
    return this.#lost !== undefined || this.#refusal !== undefined
  }

  /** Opens a channel. Rejects with `MQ_…`. */
  async channel(handlers: ChannelHandlers): Promise<Channel> {
    // Nothing would answer or end a later channel.
    if (this.#lost) throw this.#lost
    const channel = new Channel(this, this.#freeNumber(), handlers)
    this.#channels.set(channel.number, channel)
    await channel.call('channel.open')
    return channel
  }

  /** Sends `connection.close` and resolves when the socket has closed. `silentMs`: the broker's silence so far. */
  async close(silentMs: number): Promise<void> {
    if (!this.#isClosing && !this.#connection.closed) {
      this.#isClosing = true
      this.#send('connection.close', { replyCode: 200, replyText: 'done', classId: 0, methodId: 0 })
      const timeoutMs = Math.min(CLOSE_TIMEOUT_MS, disconnectTimeMs(silentMs))
      const timer = this.#setup.world.unrefTimers.after(timeoutMs, () => this.#connection.destroy())
      await this.#whenDisconnected
      timer.cancel()
    } else await this.#whenDisconnected
  }

  /** Destroys the connection without the closing handshake. */
  drop(reason: FenbuError): void {
    this.#refusal ??= reason
    this.liveness.doubt()
    this.#connection.destroy(reason)
  }

  // ConnectionHandler

  frame(bytes: Uint8Array, start: number, end: number): void {
    if (bytes[start] === PROTOCOL_HEADER[0])
      throw mqError('MQ_NOT_IMPLEMENTED', 'the broker uses another version of AMQP')
    if (bytes[end - 1] !== FRAME_END)
      throw mqError('MQ_FRAME_ERROR', 'a frame does not end with the frame-end octet')
    this.liveness.received()
    const type = bytes[start]!
    const number = channelOf(bytes, start)
    if (type === FRAME_TYPE.HEARTBEAT) return
    this.#answers++
    if (number === 0) this.#control(readMethod(bytes, start, end))
    else {
      const channel = this.#channels.get(number)
      if (channel === undefined)
        throw mqError('MQ_CHANNEL_ERROR', `received a frame for channel ${number}, which is not open`)
      channel.frame(type, bytes, start, end)
    }
  }

  closed(reason: FenbuError): void {
    this.#heartbeat?.cancel()
    this.liveness.stop()
    const lost =
      this.#refusal ??
      (this.#isClosing
        ? mqClientError('MQ_CLOSED', 'the client was closed')
        : mqClientError('MQ_CONNECTION_LOST', reason.message, { cause: reason }))
    this.#lost = lost
    for (const channel of [...this.#channels.values()]) channel.ended(lost)
    this.#channels.clear()
    this.#owner.closed(lost)
    this.#disconnected()
  }

  channelClosed(channel: Channel): void {
    this.#channels.delete(channel.number)
  }

  /** Handles a method on channel 0. */
  #control(method: AnyMethod): void {
    const { name, fields } = method
    if (name === 'connection.close') this.#refused(fields)
    else if (name === 'connection.close-ok') this.#connection.end()
    else if (this.#expected !== undefined) this.#continueHandshake(method)
    else if (name === 'connection.blocked') this.#blocked(fields.reason)
    else if (name === 'connection.unblocked') this.#blocked(undefined)
    else throw mqError('MQ_COMMAND_INVALID', `received ${name}, which a broker must not send`)
  }

  #blocked(reason: string | undefined): void {
    this.blockedBy = reason
    this.#owner.blocked(reason)
  }

  #continueHandshake({ name, fields }: AnyMethod): void {
    if (name !== this.#expected)
      throw mqError('MQ_COMMAND_INVALID', `expected ${this.#expected} but received ${name}`)
    const { handshake, virtualHost } = this.#setup
    if (name === 'connection.start') {
      this.product = productOf(fields.serverProperties)
      this.replicas = replicasOf(fields.serverProperties)
      this.#failsOverEarly = failsOverEarly(fields.serverProperties, handshake)
      this.#send('connection.start-ok', startOk(fields, handshake))
      this.#expected = 'connection.tune'
    } else if (name === 'connection.tune') {
      const agreed = tuneOk(fields, handshake)
      this.frameBytesMax = agreed.frameMax
      this.#channelsMax = agreed.channelMax
      this.#send('connection.tune-ok', agreed)
      this.#send('connection.open', { virtualHost, capabilities: '', insist: false })
      // The broker starts its heartbeat timer at `tune-ok`, not at `open-ok`.
      if (agreed.heartbeat > 0) this.#scheduleHeartbeat(agreed.heartbeat * 500)
      this.#idleTimeoutMs = idleTimeoutMs(agreed.heartbeat, this.#failsOverEarly)
      this.#expected = 'connection.open-ok'
    } else {
      this.#expected = undefined
      this.#connection.established(this.#idleTimeoutMs)
      this.#owner.opened()
    }
  }

  #refused({ replyCode, replyText }: MethodFields<'connection.close'>): void {
    const refusal = mqError(
      errorCodeOf(replyCode),
      `the broker closed the connection: ${replyCode} ${replyText}`,
    )
    // The code 403 has other causes too, and only the broker's text tells them apart.
    const isLogin = refusal.code === 'MQ_ACCESS_REFUSED' && replyText.includes('Login was refused')
    this.#refusal = withAccessReason(refusal, isLogin ? 'wrong-password' : undefined)
    // The channels end only with the socket.
    this.liveness.doubt()
    this.#send('connection.close-ok', {})
    this.#connection.end()
  }

  /** Sends heartbeats even while other frames flow: eight bytes are cheaper than a false timeout. */
  #scheduleHeartbeat(everyMs: number): void {
    this.liveness.tick(everyMs)
    this.#heartbeat = this.#setup.world.unrefTimers.after(everyMs, () => {
      this.writer.bytes(HEARTBEAT)
      this.#scheduleHeartbeat(everyMs)
    })
  }

  /** Allocates channel numbers round-robin, so that a late frame for a closed channel does not reach a new one. */
  #freeNumber(): number {
    if (this.#channels.size >= this.#channelsMax)
      throw mqError(
        'MQ_RESOURCE_ERROR',
        `all ${this.#channelsMax} channels of the connection are open; close some or raise channel_max`,
      )
    do this.#lastChannel = (this.#lastChannel % this.#channelsMax) + 1
    while (this.#channels.has(this.#lastChannel))
    return this.#lastChannel
  }

  #send<Name extends MethodName>(name: Name, fields: MethodFields<Name>): void {
    writeMethod(this.writer, 0, name, fields)
  }
}

/** True if the broker refused the client (credentials, permissions, virtual host), so that a retry would not help. */
export function isRefusal(error: unknown): boolean {
  return ['MQ_ACCESS_REFUSED', 'MQ_NOT_ALLOWED', 'MQ_INVALID_PATH', 'MQ_NOT_FOUND'].some((code) =>
    isFenbuError(error, code),
  )
}
