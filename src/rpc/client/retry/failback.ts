import type { Timer, Timers } from '../../../platform/base/index.ts'

/** Schedules the background retries of the `failback` mode. They live in memory and are lost when the process ends. */
export class Failback {
  readonly #backgroundTimers: Timers
  readonly #timers = new Set<Timer>()

  constructor(backgroundTimers: Timers) {
    this.#backgroundTimers = backgroundTimers
  }

  get waiting(): number {
    return this.#timers.size
  }

  /** Runs `retry` after `afterMs`. The timer does not keep the process alive. */
  schedule(afterMs: number, retry: () => void): void {
    const timer = this.#backgroundTimers.after(afterMs, () => {
      this.#timers.delete(timer)
      retry()
    })
    this.#timers.add(timer)
  }

  close(): void {
    for (const timer of this.#timers) timer.cancel()
    this.#timers.clear()
  }
}
