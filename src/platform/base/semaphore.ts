import type { Timers } from './world/timers.ts'

/** A first-in, first-out semaphore whose waits have a timeout. With one permit it is a fair mutex. */
export class Semaphore {
  readonly #timers: Timers
  readonly #waiting = new Set<() => void>()
  #free: number
  #isGranting = false

  constructor(timers: Timers, permits: number) {
    this.#timers = timers
    this.#free = permits
  }

  /** The number of permits that are not taken. It can be negative after `forceAcquire`. */
  get free(): number {
    return this.#free
  }

  /** Takes a permit if the caller need not wait for it. */
  tryAcquire(): boolean {
    const isFree = this.#free > 0 && this.#waiting.size === 0
    if (isFree) this.#free--
    return isFree
  }

  /** Takes a permit even if none is free. Waiters get none until the excess has been released. */
  forceAcquire(): void {
    this.#free--
  }

  /** Resolves with false if no permit became free within `timeoutMs`, which may be Infinity. After true, call `release`. */
  acquire(timeoutMs: number): Promise<boolean> {
    return new Promise((resolve) => this.request(timeoutMs, resolve))
  }

  /** Like `acquire`, for code without promises. If a permit is free, `callback` runs before this returns. */
  request(timeoutMs: number, callback: (isAcquired: boolean) => void): void {
    if (this.tryAcquire()) {
      callback(true)
      return
    }
    const grant = (): void => {
      timer?.cancel()
      callback(true)
    }
    const giveUp = (): void => {
      this.#waiting.delete(grant)
      callback(false)
    }
    const timer = timeoutMs === Number.POSITIVE_INFINITY ? undefined : this.#timers.after(timeoutMs, giveUp)
    this.#waiting.add(grant)
  }

  release(): void {
    this.#free++
    // A loop instead of recursion: thousands of waiters that release at once would overflow the stack.
    if (this.#isGranting) return
    this.#isGranting = true
    for (const grant of this.#waiting) {
      if (this.#free <= 0) break
      this.#waiting.delete(grant)
      this.#free--
      grant()
    }
    this.#isGranting = false
  }
}
