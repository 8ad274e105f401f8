import { monitorEventLoopDelay } from 'node:perf_hooks'

const RESOLUTION_MS = 20
/** Sampling interval, in ms. */
const READING_MS = 500

/** Measures the recent event-loop delay. It does not keep the process alive. */
export class LoopDelay {
  readonly #monitor = monitorEventLoopDelay({ resolution: RESOLUTION_MS })
  readonly #percentile: number
  #readAtMs: number
  #delayMs = 0

  /** `percentile` is in (0, 100]: 50 detects sustained load, and 99 also single pauses. */
  constructor(percentile: number, nowMs: number) {
    this.#percentile = percentile
    this.#monitor.enable()
    this.#readAtMs = nowMs
  }

  /** Returns the delay at that percentile, in ms. */
  at(nowMs: number): number {
    if (nowMs - this.#readAtMs < READING_MS) return this.#delayMs
    this.#delayMs = Math.max(0, this.#monitor.percentile(this.#percentile) / 1e6 - RESOLUTION_MS)
    this.#monitor.reset()
    this.#readAtMs = nowMs
    return this.#delayMs
  }
}
