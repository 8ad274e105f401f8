import type { Session } from '../../../../protocols/zookeeper/internal.ts'
import type { CoordinatorWorld } from './coordinator-world.ts'

/** Number of ephemeral nodes up to which closing a session takes negligible time. */
const FEW_NODES = 1_000

interface Waiting {
  readonly session: Session
  readonly begin: () => void
}

/**
 * Closes sessions with many ephemeral nodes one at a time. Each close blocks the server briefly, and other requests are
 * served in between. Small sessions are closed at once.
 */
export class CloseQueue {
  readonly #soon: CoordinatorWorld['soon']
  readonly #waiting: Waiting[] = []
  #current: Session | undefined

  constructor(soon: CoordinatorWorld['soon']) {
    this.#soon = soon
  }

  /** Calls `begin`, which proposes the close, now or later. */
  enqueue(session: Session, begin: () => void): void {
    if (session.ephemerals.size <= FEW_NODES) begin()
    else if (this.#current !== undefined) this.#waiting.push({ session, begin })
    else {
      this.#current = session
      begin()
    }
  }

  /** Called when the session has ended or its connection has closed. */
  finished(session: Session): void {
    const at = this.#waiting.findIndex((one) => one.session === session)
    if (at !== -1) this.#waiting.splice(at, 1)
    if (this.#current !== session) return
    const next = this.#waiting.shift()
    this.#current = next?.session
    if (next) this.#soon(next.begin)
  }
}
