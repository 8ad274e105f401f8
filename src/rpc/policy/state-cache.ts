/**
 * State made from options: the same options, the same state. When options are read anew (other rules), what says the
 * same as before keeps its state, so that a changed rule does not refill the buckets of another.
 */
export class StateCache<Options extends object, State> {
  readonly #make: (options: Options) => State
  #states = new Map<Options, State>()

  constructor(make: (options: Options) => State) {
    this.#make = make
  }

  of(options: Options): State {
    let state = this.#states.get(options)
    if (state === undefined) {
      state = this.#make(options)
      this.#states.set(options, state)
    }
    return state
  }

  /** The state of `before` serves `after` if both say the same. */
  keep(before: Options | undefined, after: Options | undefined): void {
    if (before === undefined || after === undefined || this.#states.has(after)) return
    const state = this.#states.get(before)
    if (state !== undefined && JSON.stringify(before) === JSON.stringify(after))
      this.#states.set(after, state)
  }

  /** Forgets what nobody refers to any more. */
  retain(options: Iterable<Options | undefined>): void {
    const kept = new Set(options)
    for (const known of this.#states.keys()) if (!kept.has(known)) this.#states.delete(known)
  }

  values(): Iterable<State> {
    return this.#states.values()
  }
}
