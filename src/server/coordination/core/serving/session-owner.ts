import type { Zxid } from '../../../../protocols/zookeeper/index.ts'
import type { Identities, Session } from '../../../../protocols/zookeeper/internal.ts'
import type { Stallable } from './outstanding.ts'

/** The coordinator's interface to a client connection, which owns a session and receives its replies and events. */
export interface SessionOwner extends Stallable {
  /** Undefined until `attach`. */
  readonly session: Session | undefined
  /** The session's generation when it was attached. A later generation belongs to another connection. */
  readonly generation: number
  /** The `ip` identity, followed by the authenticated ones. */
  readonly identities: Identities
  readonly isClosed: boolean
  /** Attaches the session and completes the handshake. */
  attach(session: Session): void
  /** Rejects the handshake: the session is unknown or the password is wrong. */
  denySession(): void
  /** Closes the connection after flushing, because its session ended or moved. */
  dismiss(): void
  /** A write or close was applied, or failed; `body` is valid during the call only. */
  replied(number: number, zxid: Zxid, error: number, body: Uint8Array): void
  /** Reports that the outcome of its proposal is unknown. */
  proposalFailed(reason: string): void
  /** Sends an encoded event that all its watchers share. The frame is valid during the call only. */
  event(frame: Uint8Array): void
  /** Pauses or resumes reading, for a connection whose write triggered too many events. */
  holdBack(isHeld: boolean): void
  /** The connection's line in `stat` and `cons`. */
  describe(): string
  /** Closes the connection for exceeding the watch limit that `bound` describes. */
  exceededWatchLimit(bound: string): void
}
