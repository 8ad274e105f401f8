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
  #newer: Generation<Value>
  #older: Generation<Value>

  /** `newGeneration` returns an empty set, which decides whether two values are equal. */
  constructor(sizeMin: number, newGeneration: () => Generation<Value>) {
    this.#sizeMin = sizeMin
    this.#newGeneration = newGeneration
    this.#newer = newGeneration()
    this.#older = newGeneration()
  }

  add(value: Value): void {
    this.#newer.add(value)
    if (this.#newer.size < this.#sizeMin) return
    this.#older = this.#newer
    this.#newer = this.#newGeneration()
  }

  has(value: Value): boolean {
    return (
      (this.#newer.size > 0 && this.#newer.has(value)) || (this.#older.size > 0 && this.#older.has(value))
    )
  }
}
