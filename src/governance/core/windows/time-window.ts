import { assert } from '../../../platform/base/index.ts'

/**
 * Sliding-window sums in buckets of equal length. A sum covers the last `windowMs` and at most one bucket more, so a
 * limit based on it is never exceeded. It allocates nothing after construction, and treats a clock that goes back as
 * stopped.
 */
export class TimeWindow {
  /** Whole milliseconds, so that the edges of buckets are exact. */
  readonly bucketMs: number
  readonly #bucketCount: number
  readonly #columns: number
  /** One row of columns for each bucket; the row of bucket number n is n modulo their count. */
  readonly #cells: Float64Array
  readonly #totals: Float64Array
  /** Number of the newest bucket: its start divided by `bucketMs`. */
  #newest = Number.NEGATIVE_INFINITY
  /** Index of its first cell. It is kept because a floating-point remainder costs more than the rest of `add`. */
  #newestRow = 0

  constructor(windowMs: number, buckets: number, columns: number) {
    assert(windowMs > 0 && buckets > 0 && columns > 0, 'a window has a length, buckets and columns')
    this.bucketMs = Math.ceil(windowMs / buckets)
    this.#bucketCount = Math.ceil(windowMs / this.bucketMs) + 1
    this.#columns = columns
    this.#cells = new Float64Array(this.#bucketCount * columns)
    this.#totals = new Float64Array(columns)
  }

  add(nowMs: number, column: number, amount: number): void {
    this.#advance(nowMs)
    const cell = this.#newestRow + column
    this.#cells[cell] = this.#cells[cell]! + amount
    this.#totals[column] = this.#totals[column]! + amount
  }

  total(nowMs: number, column: number): number {
    this.#advance(nowMs)
    return this.#totals[column]!
  }

  /** The sum without the oldest bucket, so that it contains nothing older than `windowMs`. */
  recent(nowMs: number, column: number): number {
    this.#advance(nowMs)
    return this.#totals[column]! - this.#cells[this.#row(this.#newest - this.#bucketCount + 1) + column]!
  }

  /** The largest sum of a completed bucket; 0 if there is none. */
  largestBucket(nowMs: number, column: number): number {
    this.#advance(nowMs)
    let largest = 0
    for (let back = 1; back < this.#bucketCount; back++)
      largest = Math.max(largest, this.#cells[this.#row(this.#newest - back) + column]!)
    return largest
  }

  /** Time until at least `amount` has left the window, in ms; infinite if the sum is smaller. */
  forgottenAfterMs(nowMs: number, column: number, amount: number): number {
    this.#advance(nowMs)
    let sum = 0
    for (let back = this.#bucketCount - 1; back >= 0; back--) {
      sum += this.#cells[this.#row(this.#newest - back) + column]!
      if (sum >= amount) return (this.#newest - back + this.#bucketCount) * this.bucketMs - nowMs
    }
    return Number.POSITIVE_INFINITY
  }

  clear(): void {
    this.#cells.fill(0)
    this.#totals.fill(0)
  }

  #advance(nowMs: number): void {
    const newest = Math.floor(nowMs / this.bucketMs)
    if (newest <= this.#newest) return
    if (newest - this.#newest >= this.#bucketCount) this.clear()
    else for (let bucket = this.#newest + 1; bucket <= newest; bucket++) this.#forgetRow(bucket)
    this.#newest = newest
    this.#newestRow = this.#row(newest)
  }

  #forgetRow(bucket: number): void {
    const row = this.#row(bucket)
    for (let column = 0; column < this.#columns; column++) {
      this.#totals[column] = this.#totals[column]! - this.#cells[row + column]!
      this.#cells[row + column] = 0
    }
  }

  #row(bucket: number): number {
    const at = bucket % this.#bucketCount
    return (at < 0 ? at + this.#bucketCount : at) * this.#columns
  }
}
