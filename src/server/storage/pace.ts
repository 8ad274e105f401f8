import type { Clock } from '../../platform/base/index.ts'

const BYTES_MIN = 4 * 1024
const BYTES_MAX = 256 * 1024

/**
 * Adapts the number of snapshot bytes that are processed in one step, so that a step blocks the event loop for at most
 * `sliceMs`.
 */
export class Pace {
  readonly #clock: Clock
  readonly #sliceMs: number
  bytes: number = BYTES_MIN

  constructor(clock: Clock, sliceMs: number) {
    this.#clock = clock
    this.#sliceMs = sliceMs
  }

  measure<Result>(work: () => Result): Result {
    const start = this.#clock.monotonicMs()
    const result = work()
    const tookMs = this.#clock.monotonicMs() - start
    if (tookMs > this.#sliceMs) this.bytes = Math.max(BYTES_MIN, this.bytes >>> 1)
    else if (tookMs < this.#sliceMs / 2) this.bytes = Math.min(BYTES_MAX, this.bytes * 2)
    return result
  }
}
