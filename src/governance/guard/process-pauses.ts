import { performance } from 'node:perf_hooks'
import { setTimeout } from 'node:timers'
import { runDetached } from '../../platform/async-context/index.ts'
import { OWN_PAUSE_MS } from '../core/index.ts'

/** Interval of the timer, in ms. Up to this much of a pause is not noticed. */
const TICK_MS = 50

/**
 * Notices the pauses of this process, such as a blocked event loop or a frozen container. A pause lengthens every call in
 * flight, and is no evidence about the callee. So a caller reads `lastMs` before and after a call, and discards the latency if it has changed.
 *
 * One timer runs while anything watches, and has noticed a pause if it is overdue by more than `OWN_PAUSE_MS`. It does not
 * use the global clock and timers: fake ones do not pause, and a test that runs all its timers would never end.
 */
export class ProcessPauses {
  #watchers = 0
  /** Infinite while the timer is stopped. */
  #dueMs = Number.POSITIVE_INFINITY
  #lastMs = 0

  /** Starts to watch. `unwatch` must be called exactly once for it. */
  watch(): void {
    this.#watchers++
    if (this.#dueMs === Number.POSITIVE_INFINITY) runDetached(this.#tick)
  }

  unwatch(): void {
    this.#watchers--
  }

  /** The time at which the last pause ended, in ms. It does not wait for the timer, because responses are read before timers run. */
  lastMs(): number {
    const nowMs = performance.now()
    if (nowMs - this.#dueMs > OWN_PAUSE_MS) {
      this.#lastMs = nowMs
      this.#dueMs = nowMs
    }
    return this.#lastMs
  }

  readonly #tick = (): void => {
    this.lastMs()
    this.#dueMs = this.#watchers > 0 ? performance.now() + TICK_MS : Number.POSITIVE_INFINITY
    if (this.#watchers > 0) setTimeout(this.#tick, TICK_MS).unref()
  }
}

export const processPauses: ProcessPauses = new ProcessPauses()
