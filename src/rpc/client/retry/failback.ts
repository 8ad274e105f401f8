import type { Timer, Timers } from '../../../base/index.ts'
import { outsideCalls } from '../../call-context.ts'

/** Calls that are made again later, for nobody who waits. Nothing is kept if this process ends. */
export class Failback {
  readonly #backgroundTimers: Timers
  readonly #timers = new Set<Timer>()

  constructor(backgroundTimers: Timers) {
    this.#backgroundTimers = backgroundTimers
  }

  get waiting(): number {
    return this.#timers.size
  }

  /** Runs `again` later. It keeps no process alive. */
  schedule(afterMs: number, retry: () => void): void {
    const timer = outsideCalls(() =>
      this.#backgroundTimers.after(afterMs, () => {
        this.#timers.delete(timer)
        retry()
      }),
    )
    this.#timers.add(timer)
  }

  close(): void {
    for (const timer of this.#timers) timer.cancel()
    this.#timers.clear()
  }
}
