/** Each bucket is so many times as wide as the one before: a percentile is off by 5 % at most. */
const GROWTH = 1.1
const SMALLEST_MS = 0.05
/** The last one begins above a minute. */
const BUCKETS = 150
/** Half of what is remembered is forgotten this often, ms. */
const ROTATION_MS = 30_000

/** How long the calls of one method took in the last while; in a fixed number of buckets. */
export class LatencyHistogram {
  #current = new Uint32Array(BUCKETS)
  #previous = new Uint32Array(BUCKETS)
  #rotatedMs = Number.NEGATIVE_INFINITY
  #currentCount = 0
  #previousCount = 0

  get count(): number {
    return this.#currentCount + this.#previousCount
  }

  record(nowMs: number, durationMs: number): void {
    if (nowMs - this.#rotatedMs >= ROTATION_MS) this.#rotate(nowMs)
    this.#current[bucketOf(durationMs)]!++
    this.#currentCount++
  }

  /** What so large a share of the calls did not exceed, ms; 0 if there were none. */
  percentile(share: number): number {
    let left = share * this.count
    for (let i = 0; i < BUCKETS && left > 0; i++) {
      left -= this.#current[i]! + this.#previous[i]!
      if (left <= 0) return SMALLEST_MS * GROWTH ** i
    }
    return 0
  }

  #rotate(nowMs: number): void {
    const emptied = this.#previous.fill(0)
    // After a long silence nothing is remembered.
    if (nowMs - this.#rotatedMs >= 2 * ROTATION_MS) this.#current.fill(0)
    this.#previousCount = nowMs - this.#rotatedMs >= 2 * ROTATION_MS ? 0 : this.#currentCount
    this.#previous = this.#current
    this.#current = emptied
    this.#currentCount = 0
    this.#rotatedMs = nowMs
  }
}

function bucketOf(durationMs: number): number {
  if (durationMs <= SMALLEST_MS) return 0
  return Math.min(BUCKETS - 1, Math.ceil(Math.log(durationMs / SMALLEST_MS) / Math.log(GROWTH)))
}
