import type { Timers } from '../../base/index.ts'

/** Whoever comes first is served first. SQLite itself would let them all try, and serve who does so at the right moment. */
export class Turns {
  readonly #timers: Timers
  readonly #waiting = new Set<() => void>()
  #isTaken = false
  #isPassing = false

  constructor(timers: Timers) {
    this.#timers = timers
  }

  /** `taken` hears whether the turn came in time; then `end` has to follow. */
  take(timeoutMs: number, taken: (isMine: boolean) => void): void {
    if (!this.#isTaken && this.#waiting.size === 0) {
      this.#isTaken = true
      taken(true)
      return
    }
    const serve = (): void => {
      timer.cancel()
      taken(true)
    }
    const timer = this.#timers.after(timeoutMs, () => {
      this.#waiting.delete(serve)
      taken(false)
    })
    this.#waiting.add(serve)
  }

  end(): void {
    this.#isTaken = false
    // Thousands may wait that each end their turn at once: too many for the stack.
    if (this.#isPassing) return
    this.#isPassing = true
    for (const serve of this.#waiting) {
      this.#waiting.delete(serve)
      this.#isTaken = true
      serve()
      if (this.#isTaken) break
    }
    this.#isPassing = false
  }
}
