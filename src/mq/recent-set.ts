/** The part of `Set` that a `RecentSet` needs. */
interface Generation<Value> {
  readonly size: number
  add(value: Value): void
  has(value: Value): boolean
}

/** A set that keeps at least its `sizeMin` newest values, and at most twice as many. */
export class RecentSet<Value> {
  readonly #sizeMin: number
  readonly #newGeneration: () => Generation<Value>
  /** Created for its first value, because many sets never get one. */
  #newer: Generation<Value> | undefined
  #older: Generation<Value> | undefined

  /** `newGeneration` returns an empty set, which decides whether two values are equal. */
  constructor(sizeMin: number, newGeneration: () => Generation<Value>) {
    this.#sizeMin = sizeMin
    this.#newGeneration = newGeneration
  }

  add(value: Value): void {
    this.#newer ??= this.#newGeneration()
    this.#newer.add(value)
    if (this.#newer.size < this.#sizeMin) return
    this.#older = this.#newer
    this.#newer = undefined
  }

  has(value: Value): boolean {
    return this.#newer?.has(value) === true || this.#older?.has(value) === true
  }
}
