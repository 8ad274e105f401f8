import type { Session } from '../session.ts'
import type { Identities } from '../tree/acl-table.ts'
import type { Zxid } from '../zxid.ts'
import type { Stallable } from './outstanding.ts'

/** A client's connection as the coordinator knows it: it asks for a session, owns it, watches, and hears what became of it all. */
export interface SessionOwner extends Stallable {
  /** Undefined until `welcome`. */
  readonly session: Session | undefined
  /** That of the session when it became this connection's; a later one belongs to another. */
  readonly generation: number
  /** First by its address, then by what it proved. */
  readonly identities: Identities
  /** The connection is closed. */
  readonly isClosed: boolean
  /** The session is this connection's. */
  attach(session: Session): void
  /** No such session, or not with that password. */
  denySession(): void
  /** The session ended or moved away: what is written still leaves. */
  dismiss(): void
  /** A write or close was applied, or failed; `body` is valid during the call only. */
  replied(number: number, zxid: Zxid, error: number, body: Uint8Array): void
  /** The log did not take what was proposed for it, and nobody knows whether it will. */
  proposalFailed(reason: string): void
  /** An event frame that is the same for all its watchers; valid during the call only. */
  event(frame: Uint8Array): void
  /** Whether it has to wait with further requests, because what it wrote woke too many. */
  holdBack(isHeld: boolean): void
  /** A line for people. */
  describe(): string
  /** It has more watches than it may; `bound` says which bound. */
  exceededWatchLimit(bound: string): void
}
