/** Cancellations that one connection may send at once. */
export const CANCELS_MAX = 10_000
/** How many of them come back in a second. */
export const CANCELS_PER_SECOND = 1_000

/** Counts cancellations of one connection: calling and cancelling in a loop is work for nothing. */
export class CancelBudget {
  #left = CANCELS_MAX
  #atMs: number

  constructor(nowMs: number) {
    this.#atMs = nowMs
  }

  /** False if there are too many. */
  take(nowMs: number): boolean {
    const back = ((nowMs - this.#atMs) * CANCELS_PER_SECOND) / 1000
    this.#left = Math.min(CANCELS_MAX, this.#left + Math.max(0, back))
    this.#atMs = nowMs
    if (this.#left < 1) return false
    this.#left--
    return true
  }
}
