import { FreeSlots } from './free-slots.ts'
import { type Admission, type Limiter, refusal } from './limiter.ts'

/** Tolerance for rounding errors, in ms. */
const EPSILON_MS = 1e-6

/**
 * A leaky bucket: calls start `1 / perSecond` apart, and a call that would wait longer than `maxWaitMs` is rejected.
 */
export class PacingLimiter implements Limiter {
  readonly #intervalMs: number
  readonly #maxWaitMs: number
  readonly #free = new FreeSlots()
  #nextMs = Number.NEGATIVE_INFINITY

  constructor(perSecond: number, maxWaitMs: number) {
    this.#intervalMs = 1_000 / perSecond
    this.#maxWaitMs = maxWaitMs
  }

  take(nowMs: number, permits = 1, leftMs: number = Number.POSITIVE_INFINITY): Admission {
    if (this.#intervalMs === Number.POSITIVE_INFINITY) return Number.NEGATIVE_INFINITY
    const freeInMs = this.#free.take(nowMs, permits, leftMs)
    if (freeInMs !== undefined) return freeInMs
    const startMs = Math.max(nowMs, this.#nextMs)
    const surplusMs = startMs - nowMs - this.#maxWaitMs - EPSILON_MS
    if (surplusMs > 0) return refusal(surplusMs)
    if (startMs > nowMs && startMs - nowMs >= leftMs) return refusal(startMs - nowMs - leftMs)
    this.#nextMs = startMs + permits * this.#intervalMs
    return startMs - nowMs
  }

  release(startMs: number, permits: number): void {
    this.#free.add(startMs, permits)
  }

  rested(nowMs: number): boolean {
    return nowMs >= this.#nextMs
  }
}
