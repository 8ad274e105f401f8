/** Growth factor of the buckets, which bounds the error of a percentile. */
const GROWTH = 1.1
const SMALLEST_MS = 0.05
/** The last one begins above a minute. */
const BUCKETS = 150
/** Interval at which the older of the two generations is discarded, in ms. */
const ROTATION_MS = 30_000

/** Recent latencies of one method, in logarithmic buckets. */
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

  /** Latency at this quantile (0 to 1), in ms; 0 if there are no calls. */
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
    // After a long idle period both generations are discarded.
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
