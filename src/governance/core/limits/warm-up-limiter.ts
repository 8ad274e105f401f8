import { FreeSlots } from './free-slots.ts'
import { type Admission, type Limiter, refusal } from './limiter.ts'

const EPSILON_MS = 1e-6

/**
 * Pacing whose rate rises from `perSecond / coldFactor` to `perSecond` during `warmUpMs` of full use, and falls again
 * while idle, which gives caches and pools time to fill. Idle time stores permits, and the more are stored, the longer
 * each takes.
 */
export class WarmUpLimiter implements Limiter {
  readonly #warmMs: number
  readonly #slope: number
  readonly #savedMax: number
  readonly #warmUpMs: number
  readonly #maxWaitMs: number
  readonly #free = new FreeSlots()
  #saved: number
  #nextMs = Number.NEGATIVE_INFINITY

  constructor(perSecond: number, warmUpMs: number, coldFactor: number, maxWaitMs: number) {
    this.#warmMs = 1_000 / perSecond
    const coldMs = this.#warmMs * coldFactor
    // The interval falls linearly from cold to warm; the area under that line is `warmUpMs`.
    this.#savedMax = (2 * warmUpMs) / (this.#warmMs + coldMs)
    this.#slope = (coldMs - this.#warmMs) / this.#savedMax
    this.#saved = this.#savedMax
    this.#warmUpMs = warmUpMs
    this.#maxWaitMs = maxWaitMs
  }

  take(nowMs: number, permits = 1, leftMs: number = Number.POSITIVE_INFINITY): Admission {
    if (this.#warmMs === Number.POSITIVE_INFINITY) return Number.NEGATIVE_INFINITY
    const freeInMs = this.#free.take(nowMs, permits, leftMs)
    if (freeInMs !== undefined) return freeInMs
    this.#cool(nowMs)
    const waitMs = Math.max(0, this.#nextMs - nowMs)
    const surplusMs = waitMs - this.#maxWaitMs - EPSILON_MS
    if (surplusMs > 0) return refusal(surplusMs)
    if (waitMs > 0 && waitMs >= leftMs) return refusal(waitMs - leftMs)
    this.#nextMs = nowMs + waitMs + this.#costMs(permits)
    this.#saved = Math.max(0, this.#saved - permits)
    return waitMs
  }

  release(startMs: number, permits: number): void {
    this.#free.add(startMs, permits)
  }

  rested(nowMs: number): boolean {
    if (this.#warmMs === Number.POSITIVE_INFINITY) return true
    this.#cool(nowMs)
    return nowMs >= this.#nextMs && this.#saved >= this.#savedMax
  }

  /** Stores permits for idle time. After an idle `warmUpMs` the limiter is completely cold. */
  #cool(nowMs: number): void {
    if (nowMs <= this.#nextMs) return
    const idleMs = nowMs - this.#nextMs
    this.#saved = Math.min(this.#savedMax, this.#saved + (idleMs / this.#warmUpMs) * this.#savedMax)
    this.#nextMs = nowMs
  }

  /** The area under the line between the saved permits before and after. */
  #costMs(permits: number): number {
    const fromSaved = Math.min(permits, this.#saved)
    const middle = this.#saved - fromSaved / 2
    return permits * this.#warmMs + fromSaved * middle * this.#slope
  }
}
