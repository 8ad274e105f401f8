import type { Timers } from '../../platform/base/index.ts'

/** Requests that wait for an event on a data set, each for a limited time. */
export class Waiters {
  readonly #timers: Timers
  readonly #byName = new Map<string, Set<(isWoken: boolean) => void>>()

  constructor(timers: Timers) {
    this.#timers = timers
  }

  /** Resolves with true at the next `wake` of this name, and with false after `limitMs` or on `close`. */
  wait(name: string, limitMs: number): Promise<boolean> {
    if (limitMs <= 0) return Promise.resolve(false)
    return new Promise((resolve) => {
      const waiting = this.#byName.get(name) ?? new Set()
      const end = (isWoken: boolean): void => {
        timer.cancel()
        waiting.delete(end)
        if (waiting.size === 0) this.#byName.delete(name)
        resolve(isWoken)
      }
      const timer = this.#timers.after(limitMs, () => end(false))
      this.#byName.set(name, waiting.add(end))
    })
  }

  wake(name: string): void {
    const waiting = this.#byName.get(name)
    if (waiting) for (const end of waiting) end(true)
  }

  close(): void {
    for (const waiting of this.#byName.values()) for (const end of waiting) end(false)
  }
}
