/**
 * Maps an options object to its run-time state. When rules are reloaded, equal options keep their state, so that
 * changing one rule does not refill the token buckets of another.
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

  /** Carries the state of `before` over to `after` if the two are equal. */
  keep(before: Options | undefined, after: Options | undefined): void {
    if (before === undefined || after === undefined || this.#states.has(after)) return
    const state = this.#states.get(before)
    if (state !== undefined && JSON.stringify(before) === JSON.stringify(after))
      this.#states.set(after, state)
  }

  /** Drops the state of all other options. */
  retain(options: Iterable<Options | undefined>): void {
    const kept = new Set(options)
    for (const known of this.#states.keys()) if (!kept.has(known)) this.#states.delete(known)
  }

  values(): Iterable<State> {
    return this.#states.values()
  }
}
