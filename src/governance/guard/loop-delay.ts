import { monitorEventLoopDelay } from 'node:perf_hooks'
import { runDetached } from '../../platform/async-context/index.ts'
import { nodeUnrefTimers } from '../../platform/host/internal.ts'

const RESOLUTION_MS = 20
/** Sampling interval, in ms. */
const READING_MS = 500
/** The monitor wakes the process 50 times a second, so it stops after a period of this length without a reading. */
const IDLE_MS = 2_000

/** Measures the recent event-loop delay. It does not keep the process alive. */
export class LoopDelay {
  readonly #monitor = monitorEventLoopDelay({ resolution: RESOLUTION_MS })
  readonly #percentile: number
  #readAtMs: number
  #delayMs = 0
  #isRunning = false
  #wasRead = false

  /** `percentile` is in (0, 100]: 50 detects sustained load, and 99 also single pauses. */
  constructor(percentile: number, nowMs: number) {
    this.#percentile = percentile
    this.#start()
    this.#readAtMs = nowMs
  }

  /** Returns the delay at that percentile, in ms. */
  at(nowMs: number): number {
    this.#wasRead = true
    if (!this.#isRunning) {
      this.#start()
      this.#readAtMs = nowMs
    }
    if (nowMs - this.#readAtMs < READING_MS) return this.#delayMs
    this.#delayMs = Math.max(0, this.#monitor.percentile(this.#percentile) / 1e6 - RESOLUTION_MS)
    this.#monitor.reset()
    this.#readAtMs = nowMs
    return this.#delayMs
  }

  #start(): void {
    this.#monitor.enable()
    this.#isRunning = true
    runDetached(() => this.#stopWhenIdle())
  }

  #stopWhenIdle(): void {
    nodeUnrefTimers.after(IDLE_MS, () => {
      if (this.#wasRead) this.#stopWhenIdle()
      else this.#stop()
      this.#wasRead = false
    })
  }

  #stop(): void {
    this.#isRunning = false
    this.#monitor.disable()
    this.#monitor.reset()
    this.#delayMs = 0
  }
}
