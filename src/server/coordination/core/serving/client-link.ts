import type { FenbuError } from '../../../../platform/base/index.ts'
import type { ByteWriter } from '../../../../platform/bytes/index.ts'

/** The transport to one client, implemented by a host connection and by the simulator. */
export interface ClientLink {
  readonly remoteHost: string
  /** For messages. */
  readonly remoteAddress: string
  readonly statistics: { readonly framesReceived: number; readonly lastReceivedMs: number }
  /** Writer for whole frames, which are flushed automatically. Fetch it again for each frame. */
  readonly writer: ByteWriter
  /** Bytes that the client has not read yet. */
  readonly unsentBytes: number
  /** True during backpressure: write nothing more until `writable`. */
  readonly choked: boolean
  /** Marks the end of the handshake and sets the idle timeout. 0 disables it. */
  established(idleTimeoutMs?: number, isAuthenticated?: boolean): void
  /** Lifts the memory limit of unauthenticated clients. */
  authenticated?(): void
  /** No frame is delivered until `resume`. */
  pause(): void
  resume(): void
  flush(): void
  /** Closes the connection after flushing. */
  end(): void
  /** Closes the connection at once. `closed` is called before this returns. */
  destroy(error?: FenbuError): void
}
