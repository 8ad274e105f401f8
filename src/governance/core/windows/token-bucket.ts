/** Tolerance for rounding errors. The balance may go slightly negative, so they do not accumulate. */
const TOKEN_EPSILON = 1e-9

/** A token bucket with a constant refill rate and the capacity `burst`. It starts full. */
export class TokenBucket {
  readonly #perMs: number
  readonly #burst: number
  #tokens: number
  #atMs = Number.NEGATIVE_INFINITY

  constructor(perSecond: number, burst: number) {
    this.#perMs = perSecond / 1_000
    this.#burst = burst
    this.#tokens = burst
  }

  take(nowMs: number, tokens: number): boolean {
    this.#refill(nowMs)
    if (this.#tokens + TOKEN_EPSILON < tokens) return false
    this.#tokens -= tokens
    return true
  }

  /** Time until this many tokens are available, in ms; infinite if they never are. */
  waitMs(nowMs: number, tokens: number): number {
    this.#refill(nowMs)
    if (this.#tokens + TOKEN_EPSILON >= tokens) return 0
    // Aims at the middle of the tolerance, so that rounding up does not add a millisecond.
    const missing = tokens - TOKEN_EPSILON / 2 - this.#tokens
    return tokens > this.#burst ? Number.POSITIVE_INFINITY : missing / this.#perMs
  }

  full(nowMs: number): boolean {
    this.#refill(nowMs)
    return this.#tokens + TOKEN_EPSILON >= this.#burst
  }

  #refill(nowMs: number): void {
    if (nowMs <= this.#atMs) return
    // The first time, an infinite time has passed; a rate of 0 would make it NaN.
    if (this.#tokens < this.#burst)
      this.#tokens = Math.min(this.#burst, this.#tokens + (nowMs - this.#atMs) * this.#perMs)
    this.#atMs = nowMs
  }
}
