import { FenbuError } from '../../../src/platform/base/index.ts'
import { ByteWriter } from '../../../src/platform/bytes/index.ts'
import { frameBytes } from '../../../src/protocols/zookeeper/index.ts'
import {
  ClientConnection,
  type ClientLink,
  type Coordinator,
} from '../../../src/server/coordination/core/index.ts'

/** Receives whole packets and the end of the connection. */
export interface PacketListener {
  packet(bytes: Uint8Array, start: number, end: number): void
  closed(): void
}

/** A zero-latency connection from a client to a simulated server. `work` moves the data in both directions. */
export class TreeLink implements ClientLink {
  readonly remoteHost = 'model'
  readonly remoteAddress = 'model'
  readonly statistics = { framesReceived: 0, lastReceivedMs: 0 }
  readonly writer: ByteWriter = new ByteWriter()
  readonly unsentBytes = 0
  readonly choked = false
  readonly #coordinator: Coordinator
  readonly #listener: PacketListener
  readonly #server: ClientConnection
  #arrived: Uint8Array[] = []
  #isPaused = false
  #isEnding = false
  isFinished = false

  constructor(coordinator: Coordinator, listener: PacketListener) {
    this.#coordinator = coordinator
    this.#listener = listener
    this.#server = new ClientConnection(this, coordinator)
  }

  /** A whole packet, with its length in front. */
  send(packet: Uint8Array): void {
    this.#arrived.push(packet)
  }

  /** Delivers pending data in both directions. Returns false if there was none. */
  work(): boolean {
    if (this.isFinished) return false
    const hasRead = this.#read()
    const hasReceived = this.#receive()
    if (this.#isEnding) this.destroy()
    return hasRead || hasReceived
  }

  established(): void {}

  flush(): void {}

  pause(): void {
    this.#isPaused = true
  }

  resume(): void {
    this.#isPaused = false
  }

  end(): void {
    this.#isEnding = true
  }

  destroy(error: FenbuError = ENDED): void {
    if (this.isFinished) return
    this.isFinished = true
    this.#server.closed(error)
    this.#listener.closed()
  }

  #read(): boolean {
    if (this.#isPaused || this.#isEnding || this.#arrived.length === 0) return false
    this.statistics.lastReceivedMs = this.#coordinator.nowMs()
    while (!this.#isPaused && !this.#isEnding && this.#arrived.length > 0) {
      const packet = this.#arrived.shift()!
      this.statistics.framesReceived++
      this.#server.frame(packet, 0, packet.length)
    }
    this.#server.batchEnd()
    return true
  }

  #receive(): boolean {
    if (this.writer.length === 0) return false
    const bytes = this.writer.copyAndReset()
    for (let at = 0; at < bytes.length; ) {
      const end = at + frameBytes(bytes, at, bytes.length)!
      this.#listener.packet(bytes, at + 4, end)
      at = end
    }
    return true
  }
}

/** Shared, since its stack trace is never used. */
const ENDED = new FenbuError('HOST_CONNECTION_CLOSED', 'unknown', 'the connection ended')
