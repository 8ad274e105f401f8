import type { SessionState } from '../session.ts'
import type { Node } from './node.ts'

/** A snapshot in progress. Each record that it has not written yet is passed to it before the record changes. */
export interface FrozenState {
  saveNode(node: Node): void
  saveSession(session: SessionState): void
}

/**
 * Copy-on-write by generation. A snapshot increments the generation. A record whose `frozen` equals it is already in
 * the snapshot or was created later; a record with a lower value must be saved before it changes.
 */
export class Freeze {
  generation = 0
  #state: FrozenState | undefined

  begin(state: FrozenState): void {
    this.generation += 1
    this.#state = state
  }

  /** Does nothing if `state` has ended already. */
  end(state: FrozenState): void {
    if (this.#state === state) this.#state = undefined
  }

  get active(): boolean {
    return this.#state !== undefined
  }

  beforeNodeChanges(node: Node): void {
    if (this.#state !== undefined && node.frozen !== this.generation) this.#state.saveNode(node)
  }

  beforeSessionChanges(session: SessionState): void {
    if (this.#state !== undefined && session.frozen !== this.generation) this.#state.saveSession(session)
  }
}
