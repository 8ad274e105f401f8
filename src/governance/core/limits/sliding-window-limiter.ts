import { TimeWindow } from '../windows/time-window.ts'
import { type Admission, type Limiter, refusal } from './limiter.ts'

/** More make the refusals at the edge of a window more exact, fewer make keys cheaper. */
const BUCKETS = 10
const PERMITS = 0

/** Admits at most `permits` in any `windowMs`. A permit may be counted for up to a tenth of the window longer. */
export class SlidingWindowLimiter implements Limiter {
  readonly #permitsMax: number
  readonly #window: TimeWindow

  constructor(permitsMax: number, windowMs: number) {
    this.#permitsMax = permitsMax
    this.#window = new TimeWindow(windowMs, BUCKETS, 1)
  }

  take(nowMs: number, permits = 1): Admission {
    const surplus = this.#window.total(nowMs, PERMITS) + permits - this.#permitsMax
    if (surplus > 0) return refusal(this.#window.forgottenAfterMs(nowMs, PERMITS, surplus))
    this.#window.add(nowMs, PERMITS, permits)
    return 0
  }

  rested(nowMs: number): boolean {
    return this.#window.total(nowMs, PERMITS) === 0
  }
}
