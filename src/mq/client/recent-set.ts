/** A set that keeps at least its `sizeMin` newest values, and at most twice as many. */
export class RecentSet {
  readonly #sizeMin: number
  #newer = new Set<string>()
  #older = new Set<string>()

  constructor(sizeMin: number) {
    this.#sizeMin = sizeMin
  }

  add(value: string): void {
    if (this.#newer.add(value).size < this.#sizeMin) return
    this.#older = this.#newer
    this.#newer = new Set()
  }

  has(value: string): boolean {
    return (
      (this.#newer.size > 0 && this.#newer.has(value)) || (this.#older.size > 0 && this.#older.has(value))
    )
  }
}
