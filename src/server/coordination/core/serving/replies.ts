import type { Zxid } from '../../../../protocols/zookeeper/index.ts'
import {
  beginReply,
  type ConnectResponse,
  type EventType,
  endReply,
  writeConnectResponse,
  writeEventFrame,
} from '../../../../protocols/zookeeper/index.ts'
import type { ClientLink } from './client-link.ts'
import type { ServerStatistics } from './server-statistics.ts'

const FRAME_LENGTH_BYTES = 4

/** Writes the outgoing packets of one connection. */
export class Replies {
  readonly #connection: ClientLink
  readonly #statistics: ServerStatistics

  constructor(connection: ClientLink, statistics: ServerStatistics) {
    this.#connection = connection
    this.#statistics = statistics
  }

  handshake(response: ConnectResponse): void {
    const { writer } = this.#connection
    const at = writer.length
    writer.int32(0)
    writeConnectResponse(writer, response)
    writer.setInt32At(at, writer.length - at - FRAME_LENGTH_BYTES)
    this.#statistics.sent++
  }

  /** Writes a reply. The body is included only if `error` is 0. */
  reply(xid: number, zxid: Zxid, error: number, body?: Uint8Array): void {
    const { writer } = this.#connection
    const at = beginReply(writer, xid, zxid)
    if (body !== undefined) writer.bytes(body)
    endReply(writer, at, error)
    this.#statistics.replied(error)
  }

  /** Writes an encoded event that all its watchers share. */
  event(frame: Uint8Array): void {
    this.#statistics.sent++
    this.#connection.writer.bytes(frame)
  }

  notify(type: EventType, path: string): void {
    this.#statistics.sent++
    writeEventFrame(this.#connection.writer, type, path)
  }
}
