import type { EventType, ReadContext } from '../../../../protocols/zookeeper/index.ts'
import type { Identities, Session, Watches, WatchKind } from '../../../../protocols/zookeeper/internal.ts'
import { ensembleConfig, type ServerFacts } from './ensemble.ts'
import type { Replies } from './replies.ts'
import type { SessionOwner } from './session-owner.ts'

/** The `ReadContext` of one connection, through which reads set watches and send missed events. */
export class ConnectionWatches implements ReadContext {
  readonly session: Session
  readonly #owner: SessionOwner
  readonly #watches: Watches<SessionOwner>
  readonly #facts: ServerFacts
  readonly #replies: Replies

  constructor(
    session: Session,
    owner: SessionOwner,
    server: { readonly watches: Watches<SessionOwner>; readonly facts: ServerFacts },
    replies: Replies,
  ) {
    this.session = session
    this.#owner = owner
    this.#watches = server.watches
    this.#facts = server.facts
    this.#replies = replies
  }

  get identities(): Identities {
    return this.#owner.identities
  }

  ensembleConfig(): Uint8Array | undefined {
    const members = this.#facts.members?.()
    return members && new TextEncoder().encode(ensembleConfig(members))
  }

  watch(kind: WatchKind, path: string): void {
    this.#watches.add(kind, path, this.#owner)
  }

  isWatched(kind: WatchKind, path: string): boolean {
    return this.#watches.has(kind, path, this.#owner)
  }

  unwatch(kind: WatchKind, path: string): void {
    this.#watches.delete(kind, path, this.#owner)
  }

  notify(type: EventType, path: string): void {
    this.#replies.notify(type, path)
  }

  /** Approximate memory of the connection's watches. */
  get bytes(): number {
    return this.#watches.bytesOf(this.#owner)
  }
}
