import { performance } from 'node:perf_hooks'
import { setTimeout } from 'node:timers'
import { runDetached } from '../../platform/async-context/index.ts'
import { PauseMeter } from '../core/index.ts'

/** Interval of the timer, in ms. Up to this much of a pause is not noticed. */
const TICK_MS = 50

/**
 * Measures the pauses of this process for all guards, with one timer that runs only while a measurement does. It does not
 * use the global clock and timers: fake ones do not pause, and a test that runs all its timers would never end.
 */
class ProcessPauses {
  readonly #meter = new PauseMeter()
  #measurements = 0
  #isTicking = false

  /** Starts a measurement, for which `end` must be called exactly once. */
  begin(): number {
    this.#measurements++
    if (!this.#isTicking) runDetached(this.#tick)
    return this.#meter.pausedMs(performance.now())
  }

  /** Ends a measurement. Like `begin`, it returns the sum of all pauses, in ms. */
  end(): number {
    this.#measurements--
    return this.#meter.pausedMs(performance.now())
  }

  readonly #tick = (): void => {
    const nowMs = performance.now()
    this.#isTicking = this.#measurements > 0
    this.#meter.expect(nowMs, this.#isTicking ? nowMs + TICK_MS : Number.POSITIVE_INFINITY)
    if (this.#isTicking) setTimeout(this.#tick, TICK_MS).unref()
  }
}

export const processPauses: Pick<ProcessPauses, 'begin' | 'end'> = new ProcessPauses()
