import type { Session } from '../session.ts'
import type { CoordinatorWorld } from './coordinator-world.ts'

/** With fewer ephemeral nodes a session ends in next to no time. */
const FEW_NODES = 1_000

interface Waiting {
  readonly session: Session
  readonly begin: () => void
}

/**
 * Lets clients close sessions of many ephemeral nodes one after the other: each end stops everybody for a moment, and between
 * two of them others have their turn. Small sessions end at once.
 */
export class CloseQueue {
  readonly #soon: CoordinatorWorld['soon']
  readonly #waiting: Waiting[] = []
  #current: Session | undefined

  constructor(soon: CoordinatorWorld['soon']) {
    this.#soon = soon
  }

  /** `begin` proposes the end, now or later. */
  enqueue(session: Session, begin: () => void): void {
    if (session.ephemerals.size <= FEW_NODES) begin()
    else if (this.#current !== undefined) this.#waiting.push({ session, begin })
    else {
      this.#current = session
      begin()
    }
  }

  /** It has ended, or its connection is gone and does not ask for that any more. */
  finished(session: Session): void {
    const at = this.#waiting.findIndex((one) => one.session === session)
    if (at !== -1) this.#waiting.splice(at, 1)
    if (this.#current !== session) return
    const next = this.#waiting.shift()
    this.#current = next?.session
    if (next) this.#soon(next.begin)
  }
}
