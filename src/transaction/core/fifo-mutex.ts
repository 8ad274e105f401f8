import type { Timers } from '../../base/index.ts'

/** Whoever comes first is served first. SQLite itself would let them all try, and serve who does so at the right moment. */
export class FifoMutex {
  readonly #timers: Timers
  readonly #waiting = new Set<() => void>()
  #isLocked = false
  #isPassing = false

  constructor(timers: Timers) {
    this.#timers = timers
  }

  /** `taken` hears whether the turn came in time; then `end` has to follow. */
  acquire(timeoutMs: number, callback: (isAcquired: boolean) => void): void {
    if (!this.#isLocked && this.#waiting.size === 0) {
      this.#isLocked = true
      callback(true)
      return
    }
    const serve = (): void => {
      timer.cancel()
      callback(true)
    }
    const timer = this.#timers.after(timeoutMs, () => {
      this.#waiting.delete(serve)
      callback(false)
    })
    this.#waiting.add(serve)
  }

  release(): void {
    this.#isLocked = false
    // Thousands may wait that each end their turn at once: too many for the stack.
    if (this.#isPassing) return
    this.#isPassing = true
    for (const serve of this.#waiting) {
      this.#waiting.delete(serve)
      this.#isLocked = true
      serve()
      if (this.#isLocked) break
    }
    this.#isPassing = false
  }
}
