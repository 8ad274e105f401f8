import type { Zxid } from '../../../protocols/zookeeper/index.ts'
import type { NodeChange, Session } from '../../../protocols/zookeeper/internal.ts'

/** The reason for rejecting a connect or a resume. */
export type SessionRefusal = 'unknown-session' | 'wrong-password' | 'session-exists'

/**
 * The reason why a write or a close was not applied and never will be: its session has ended or moved to another
 * connection, or an earlier write of the connection was lost. The connection must be closed.
 */
export type WriteRefusal = 'unknown-session' | 'session-moved' | 'out-of-order'

/**
 * The effects of applied entries, in the order in which they must become visible: a change precedes the reply that
 * reflects it. Every node of a cluster receives all effects and acts on those of its own connections.
 */
export interface CoordinationOutput {
  /** A node was created, deleted or written. Pass the change to `Watches`. */
  changed(change: NodeChange): void
  /**
   * The reply to the write or close with this `number`, which was applied or failed identically on all nodes. `body` is
   * empty unless `error` is 0, and valid only during the call.
   */
  replied(
    session: Session,
    generation: number,
    number: number,
    zxid: Zxid,
    error: number,
    body: Uint8Array,
  ): void
  /** A write or close that had no effect and took no zxid. */
  refused(sessionId: bigint, generation: number, number: number, reason: WriteRefusal): void
  sessionOpened(session: Session, ticket: number, zxid: Zxid): void
  /** The session has moved to another connection. Connections of a lower `session.generation` are stale. */
  sessionResumed(session: Session, ticket: number, zxid: Zxid): void
  /** The session's connection, which has been admitted, has recorded its identities. */
  sessionIdentified?(session: Session): void
  sessionRefused(sessionId: bigint, ticket: number, reason: SessionRefusal): void
  /** The session and its ephemeral nodes are deleted. Their changes were reported before this call. */
  sessionClosed(session: Session, reason: 'closed' | 'expired', zxid: Zxid): void
  /** An entry contains bytes that this version cannot decode. Every node skips the rest of the entry. */
  ignored(reason: string): void
}
