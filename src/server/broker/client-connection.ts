import type { FenbuError, Timer, World } from '../../platform/base/index.ts'
import type { ByteWriter } from '../../platform/bytes/index.ts'
import { type Connection, type ConnectionHandler, isLoopback } from '../../platform/host/index.ts'
import { log } from '../../platform/telemetry/index.ts'
import { isClosedByHost, logChannelClosed, logConnectionClosed } from './close-log.ts'
import { AmqpConnection, type Broker, type ClientLink, type Peer } from './core/index.ts'

/**
 * Deliveries pause at this many unsent bytes. It is below the limit at which the host would stop reading
 * acknowledgements.
 */
const UNSENT_BYTES_MAX = 512 * 1024
/** The write buffer is flushed early at this size. */
const FLUSH_BYTES = 64 * 1024

/** A connection as the management API lists it. */
export interface ConnectionListing {
  readonly name: string
  readonly user: string
  readonly vhost: string
  readonly state: 'running' | 'blocked'
  readonly channels: number
  readonly protocol: 'AMQP 0-9-1'
  readonly connectedAt: number
}

/** The identity of the client at the other end of a direct connection. */
export function peerOf(connection: Connection): Peer {
  return {
    address: connection.remoteAddress,
    isLoopback: isLoopback(connection.remoteHost),
    certificateName: connection.peerCertificate?.commonName,
  }
}

/** Adapts a host `Connection` to the core's `AmqpConnection`, and sends its heartbeats. */
export class ClientConnection implements ConnectionHandler, ClientLink {
  readonly peer: Peer
  readonly #connection: Connection
  readonly #world: Pick<World, 'clock' | 'timers'>
  readonly #broker: Broker
  readonly client: AmqpConnection
  readonly #gone: (connection: ClientConnection) => void
  readonly #sinceMs: number
  #isInBatch = false
  /** True once the log has the reason why the connection ends. */
  #isExplained = false
  #heartbeat: Timer | undefined

  constructor(
    connection: Connection,
    peer: Peer,
    broker: Broker,
    world: Pick<World, 'clock' | 'timers'>,
    gone: (connection: ClientConnection) => void,
  ) {
    this.peer = peer
    this.#connection = connection
    this.#broker = broker
    this.#world = world
    this.#sinceMs = world.clock.wallMs()
    this.#gone = gone
    this.client = new AmqpConnection(broker, this)
  }

  /** Undefined until the handshake is complete. */
  get listing(): ConnectionListing | undefined {
    const client = this.client
    if (!client.isOpen) return undefined
    return {
      name: this.peer.address,
      user: client.userName,
      vhost: client.host.name,
      state: client.isBlocked ? 'blocked' : 'running',
      channels: client.channels.size,
      protocol: 'AMQP 0-9-1',
      connectedAt: this.#sinceMs,
    }
  }

  // ConnectionHandler

  frame(bytes: Uint8Array, start: number, end: number): void {
    if (!this.#isInBatch) {
      this.#isInBatch = true
      this.#updateClock()
    }
    this.client.frame(bytes, start, end)
  }

  batchEnd(): void {
    this.#isInBatch = false
    this.client.batchEnd()
  }

  writable(): void {
    this.client.writable()
  }

  refused(error: FenbuError): void {
    this.#updateClock()
    this.client.refuse(error)
  }

  drain(): void {
    this.#updateClock()
    this.client.shutDown()
  }

  closed(reason: FenbuError): void {
    if (isClosedByHost(reason)) this.connectionRefused(reason)
    this.#heartbeat?.cancel()
    this.#updateClock()
    this.client.closed()
    this.#gone(this)
  }

  // ClientLink

  get writer(): ByteWriter {
    return this.#connection.writer
  }

  get isFull(): boolean {
    const { unsentBytes } = this.#connection
    if (unsentBytes < FLUSH_BYTES) return false
    this.#connection.flush()
    return this.#connection.unsentBytes >= UNSENT_BYTES_MAX
  }

  loginRefused(): void {
    log('login.refused', { protocol: 'amqp', client: this.peer.address, reason: 'invalid credentials' })
    this.#isExplained = true
  }

  channelRefused(channel: number, error: FenbuError, isCheck: boolean): void {
    logChannelClosed(this.client, channel, error, isCheck)
  }

  connectionRefused(error: FenbuError): void {
    if (!this.#isExplained) logConnectionClosed(this.peer, error, this.client)
    this.#isExplained = true
  }

  hold(): void {
    this.#connection.pause()
  }

  release(): void {
    this.#connection.resume()
  }

  established(heartbeatSeconds: number, sendEveryMs: number): void {
    this.#connection.established(heartbeatSeconds * 2_000)
    if (heartbeatSeconds > 0) this.#beat(sendEveryMs)
  }

  end(): void {
    this.#connection.end()
  }

  /** Updates the broker's clock. Its last tick may be long ago, and this event can start a queue's expiry timer. */
  #updateClock(): void {
    this.#broker.nowMs = this.#world.clock.wallMs()
  }

  /** Sends heartbeats even while other frames flow: eight bytes cost less than a client that times out. */
  #beat(everyMs: number): void {
    this.#heartbeat = this.#world.timers.after(everyMs, () => {
      this.client.heartbeat()
      this.#beat(everyMs)
    })
  }
}
