import type { SequentialObject } from './sequential-object.ts'

/** One possible linearization of the history up to a return event. */
export interface Configuration<State> {
  readonly state: State
  /** Bit set of the operations that are linearized but have not returned yet. */
  readonly done: bigint
  /** Bit set of the indeterminate operations that are linearized. */
  readonly indeterminate: bigint
}

/** The configurations visited before one return event. */
export class Findings<State> {
  readonly #object: SequentialObject<State>
  /** By `done` and state: the sets of indeterminate operations used to reach it. */
  readonly #found = new Map<string, bigint[]>()

  constructor(object: SequentialObject<State>) {
    this.#object = object
  }

  /**
   * Returns false if a visited configuration subsumes this one, by reaching the same state with a subset of its
   * indeterminate operations.
   */
  add({ state, done, indeterminate }: Configuration<State>): boolean {
    const key = `${done} ${this.#object.identify(state)}`
    const found = this.#found.get(key)
    if (found?.some((fewer) => (fewer & indeterminate) === fewer)) return false
    if (found === undefined) this.#found.set(key, [indeterminate])
    else found.push(indeterminate)
    return true
  }

  states(): string[] {
    return [...new Set([...this.#found.keys()].map((key) => key.slice(key.indexOf(' ') + 1)))]
  }
}
