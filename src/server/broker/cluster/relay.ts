import type { FenbuError } from '../../../platform/base/index.ts'
import type { Connection, ConnectionHandler } from '../../../platform/host/index.ts'
import {
  channelOf,
  FRAME_TYPE,
  methodKeyAt,
  mqError,
  type ReplyErrorCode,
} from '../../../protocols/amqp/index.ts'
import { isClosedByHost, logConnectionClosed } from '../close-log.ts'
import { type Peer, writeConnectionClose } from '../core/index.ts'

/**
 * Reading from one side pauses at this many unsent bytes on the other. It is below the limit at which the host would
 * stop reading from the slow side too, which could deadlock the two directions.
 */
const UNSENT_BYTES_MAX = 256 * 1024

const OPEN_OK = (10 << 16) | 41
const CLOSE = (10 << 16) | 50
const CLOSE_OK = (10 << 16) | 51

/**
 * Copies whole AMQP frames between a client and the leader, with back-pressure in both directions. This object handles
 * the client's connection, and `upstream` the tunnel. Heartbeats pass through, so the two ends watch each other.
 */
export class Relay implements ConnectionHandler {
  readonly upstream: ConnectionHandler
  readonly #client: Connection
  readonly #peer: Peer
  readonly #tunnel: Connection
  /** The progress of the leader's side of the conversation. */
  #stage: 'silent' | 'handshake' | 'open' | 'closed' = 'silent'

  /** `unanswered` is called if the tunnel closes before the leader has sent anything. The client stays connected. */
  constructor(client: Connection, peer: Peer, tunnel: Connection, unanswered: () => void) {
    this.#peer = peer
    this.#client = client
    this.#tunnel = tunnel
    this.upstream = {
      frame: (bytes, start, end) => this.#fromLeader(bytes, start, end),
      writable: () => client.resume(),
      closed: () => {
        if (this.#stage === 'silent') unanswered()
        // A failed login may end without `connection.close`, if the client does not support one.
        else if (this.#stage === 'handshake') client.end()
        else this.#closeClient(forced("the connection to the broker's leader was lost"))
      },
    }
  }

  frame(bytes: Uint8Array, start: number, end: number): void {
    if (!forward(this.#tunnel, bytes, start, end)) this.#client.pause()
  }

  writable(): void {
    this.#tunnel.resume()
  }

  refused(error: FenbuError): void {
    this.#closeClient(
      mqError('MQ_FRAME_ERROR', error.message, { cause: error }) as FenbuError<ReplyErrorCode>,
    )
  }

  drain(): void {
    this.abort("broker forced connection closure with reason 'shutdown'")
  }

  closed(reason: FenbuError): void {
    if (this.#stage !== 'closed' && isClosedByHost(reason)) logConnectionClosed(this.#peer, reason)
    this.#stage = 'closed'
    this.#tunnel.end()
  }

  /** Closes the tunnel, and the client if the leader has answered it. */
  abort(reason: string): void {
    if (this.#stage !== 'silent') this.#closeClient(forced(reason))
    this.#tunnel.destroy()
  }

  #fromLeader(bytes: Uint8Array, start: number, end: number): void {
    if (this.#stage === 'closed') return
    if (this.#stage === 'silent') this.#stage = 'handshake'
    if (bytes[start] === FRAME_TYPE.METHOD && channelOf(bytes, start) === 0) {
      const method = methodKeyAt(bytes, start)
      if (method === CLOSE || method === CLOSE_OK) this.#stage = 'closed'
      if (method === OPEN_OK) {
        this.#stage = 'open'
        this.#client.established(0)
      }
    }
    if (!forward(this.#client, bytes, start, end)) this.#tunnel.pause()
    if (this.#stage === 'closed') this.#client.end()
  }

  #closeClient(error: FenbuError<ReplyErrorCode>): void {
    if (this.#stage !== 'closed') {
      logConnectionClosed(this.#peer, error)
      writeConnectionClose(this.#client.writer, error)
    }
    this.#stage = 'closed'
    this.#client.end()
  }
}

/** The error with which a member closes a client's connection. Clients reconnect after it. */
export function forced(reason: string): FenbuError<ReplyErrorCode> {
  return mqError('MQ_CONNECTION_FORCED', reason) as FenbuError<ReplyErrorCode>
}

/** Returns false if `to` has no capacity for more frames until its `writable`. */
function forward(to: Connection, bytes: Uint8Array, start: number, end: number): boolean {
  to.writer.range(bytes, start, end)
  if (to.unsentBytes < UNSENT_BYTES_MAX) return true
  to.flush()
  return to.unsentBytes < UNSENT_BYTES_MAX
}
