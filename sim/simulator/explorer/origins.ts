import { assert } from '../../../src/platform/base/index.ts'

/**
 * The predecessor and action through which each state was first reached, in six bytes per state. Used to rebuild
 * counterexamples.
 */
export class Origins {
  #parents = new Uint32Array(STATES_MIN)
  #actions = new Uint16Array(STATES_MIN)
  #size = 0

  /** States are numbered in the order in which they are added. */
  get size(): number {
    return this.#size
  }

  /** For an initial state, `parent` is `START` and `action` is its index among the initial states. */
  add(parent: number, action: number): number {
    assert(action <= ACTIONS_MAX, `a state has at most ${ACTIONS_MAX} actions`)
    if (this.#size === this.#parents.length) this.#grow()
    this.#parents[this.#size] = parent
    this.#actions[this.#size] = action
    return this.#size++
  }

  /** The index of the initial state, followed by the index of each action taken. */
  pathTo(state: number): number[] {
    const path: number[] = []
    for (let at = state; ; at = this.#parents[at]!) {
      path.push(this.#actions[at]!)
      if (this.#parents[at] === START) return path.reverse()
    }
  }

  #grow(): void {
    const parents = new Uint32Array(2 * this.#size)
    parents.set(this.#parents)
    this.#parents = parents
    const actions = new Uint16Array(2 * this.#size)
    actions.set(this.#actions)
    this.#actions = actions
  }
}

export const START = 0xffffffff
const STATES_MIN = 1 << 10
const ACTIONS_MAX = 0xffff
