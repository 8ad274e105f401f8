import type { Timers } from '../../base/index.ts'

/** A FIFO mutex with a timeout. SQLite's own lock is not fair: it goes to the writer that happens to retry first. */
export class FifoMutex {
  readonly #timers: Timers
  readonly #waiting = new Set<() => void>()
  #isLocked = false
  #isPassing = false

  constructor(timers: Timers) {
    this.#timers = timers
  }

  /** `callback` receives whether the mutex was acquired in time. If so, `release` must follow. */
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
    // A loop instead of recursion: thousands of waiters that release at once would overflow the stack.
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
