import type { FenbuError } from '../base/index.ts'

/** The framing of a protocol. */
export interface Protocol {
  /** Shown in errors and statistics. */
  readonly name: string
  /** The servers that speak it, if not all fenbu servers do. Used in the advice after a failed connection. */
  readonly servedBy?: string
  /**
   * Returns the length in bytes of the frame at `start`, including its header, or 0 while [start, end) is too short to
   * determine it. The length may exceed the bytes received. Throws a typed error for invalid bytes.
   */
  frameLength(bytes: Uint8Array, start: number, end: number): number
}

/** The protocol's callbacks for one connection. They are called in order, and never after `closed`. */
export interface ConnectionHandler {
  /** One whole frame in [start, end). The memory is the connection's: copy what outlives the call. */
  frame(bytes: Uint8Array, start: number, end: number): void
  /** All frames that arrived together have been handled. The handler can now propose or write them as one batch. */
  batchEnd?(): void
  /** The connection is no longer `choked`, or its last unsent byte was sent. */
  writable?(): void
  /** A frame was refused, because `frameLength` or `frame` threw a typed error. The handler may write a final frame. */
  refused?(error: FenbuError): void
  /**
   * This side is shutting down. The handler stops accepting work, finishes the work in flight, and calls
   * `connection.end()`.
   */
  drain?(): void
  /** The connection is gone; `reason.code` says why. */
  closed(reason: FenbuError): void
}
