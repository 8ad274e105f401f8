/**
 * An ordered, bidirectional byte stream: the part of a socket that a connection needs. Node's sockets and the virtual
 * sockets of `sim` implement it.
 */
export interface ByteStream {
  readonly remoteAddress?: string | undefined
  readonly remotePort?: number | undefined
  readonly localAddress?: string | undefined
  readonly localPort?: number | undefined
  /** Number of bytes received. */
  readonly bytesRead: number
  /** Number of bytes written but not yet flushed. */
  readonly writableLength: number
  /**
   * False if a write is cheap, so that replies need not be batched until the end of the event loop's poll phase.
   * Default true.
   */
  readonly gathers?: boolean
  /** Whether this side may go on writing once the peer has ended. */
  allowHalfOpen: boolean
  setNoDelay(noDelay: boolean): unknown
  /**
   * Calls `taken` asynchronously once the bytes are flushed. They must not change while `writableLength` counts them.
   */
  write(bytes: Uint8Array, onFlushed: () => void): unknown
  /** Ends this side after the bytes that were written. */
  end(): unknown
  /** Aborts the stream; a `close` event follows. */
  destroy(): unknown
  pause(): unknown
  resume(): unknown
  on(event: 'data', listener: (chunk: Uint8Array) => void): unknown
  on(event: 'error', listener: (error: Error) => void): unknown
  /** `end`: the peer has ended its side, and all its data was read. `close`: the last event, emitted once. */
  on(event: 'end' | 'close', listener: () => void): unknown
  once(event: StreamEvent, listener: () => void): unknown
  off(event: 'data', listener: (chunk: Uint8Array) => void): unknown
  off(event: 'error', listener: (error: Error) => void): unknown
  off(event: 'close', listener: () => void): unknown
}

/** `connect`: the TCP connection is established. `secureConnect`: the TLS handshake has completed. */
export type StreamEvent = 'connect' | 'secureConnect' | 'close'
