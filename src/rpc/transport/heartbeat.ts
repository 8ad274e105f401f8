import type { Connection } from '../../platform/host/index.ts'
import { encodeFrame } from '../core/index.ts'

const TOKEN = new Uint8Array(8)

/**
 * Sends an unsolicited PONG while this side receives frames and writes none. On a slow link the sender's PING waits
 * behind its own data, so without a heartbeat the sender would close a working connection as unresponsive.
 */
export class Heartbeat {
  readonly #connection: Connection
  readonly #intervalMs: number
  #writtenBytes = -1
  #dueMs = 0

  constructor(connection: Connection, intervalMs: number) {
    this.#connection = connection
    this.#intervalMs = intervalMs
  }

  /** Called after each batch of incoming frames. A heartbeat counts as a write, so two peers never echo each other. */
  received(): void {
    const { writtenBytes, statistics } = this.#connection
    if (writtenBytes !== this.#writtenBytes) {
      this.#writtenBytes = writtenBytes
      this.#dueMs = statistics.lastReceivedMs + this.#intervalMs
    } else if (statistics.lastReceivedMs >= this.#dueMs)
      encodeFrame(this.#connection.writer, 'PONG', 0, 0, { token: TOKEN })
  }
}
