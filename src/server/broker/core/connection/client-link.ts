import type { FenbuError } from '../../../../platform/base/index.ts'
import type { ByteWriter } from '../../../../platform/bytes/index.ts'

/** The client's identity at the transport level. */
export interface Peer {
  /** `host:port`, for display. */
  readonly address: string
  readonly isLoopback: boolean
  /** The common name of the verified client certificate. */
  readonly certificateName: string | undefined
}

/** The transport from the broker to one client. */
export interface ClientLink {
  readonly peer: Peer
  /** The write buffer, for whole frames. Do not keep the reference across ticks. */
  readonly writer: ByteWriter
  /** True if deliveries should wait for `writable`, because the write buffer is full. */
  readonly isFull: boolean
  /** Pauses reading after the current frame, until `release`. */
  hold(): void
  release(): void
  /**
   * Ends the handshake. From now on the connection is closed after two heartbeat intervals without input; 0 disables
   * that, and the broker's own heartbeats, which it otherwise sends every `sendEveryMs`.
   */
  established(heartbeatSeconds: number, sendEveryMs: number): void
  /** Flushes the write buffer, then closes. */
  end(): void
  /** Reports that the client's credentials were refused. */
  loginRefused?(): void
  /** Reports the error with which the broker is about to close a channel. `isCheck`: a passive declaration found nothing. */
  channelRefused?(channel: number, error: FenbuError, isCheck: boolean): void
  /** Reports the error with which the broker is about to close the connection, unless it is shutting down. */
  connectionRefused?(error: FenbuError): void
}
