import type { WindowCount } from './window-store.ts'

/**
 * One fixed window per key, in memory. A window is removed only when it has ended or is reset, so a client that invents
 * keys cannot clear the count of another key.
 */
export class LocalWindows {
  readonly #windowMs: number
  readonly #keysMax: number
  /** All have the same length, so the first one ends first. */
  readonly #windows = new Map<string, { count: number; readonly startMs: number }>()

  constructor(windowMs: number, keysMax: number) {
    this.#windowMs = windowMs
    this.#keysMax = keysMax
  }

  /** Counts one take. Returns undefined if the key has no window, and `keysMax` other keys have one. */
  count(nowMs: number, key: string): WindowCount | undefined {
    for (const [oldest, { startMs }] of this.#windows) {
      if (nowMs - startMs < this.#windowMs) break
      this.#windows.delete(oldest)
    }

    let window = this.#windows.get(key)
    if (window === undefined) {
      if (this.#windows.size >= this.#keysMax) return undefined
      window = { count: 0, startMs: nowMs }
      this.#windows.set(key, window)
    }
    window.count++
    return { count: window.count, resetMs: Math.ceil(this.#windowMs - (nowMs - window.startMs)) }
  }

  reset(key: string): void {
    this.#windows.delete(key)
  }
}
