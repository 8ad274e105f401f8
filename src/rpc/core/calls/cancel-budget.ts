/** Burst size: the number of cancellations that one connection may send at once. */
export const CANCELS_MAX = 10_000
/** Refill rate of the budget. */
export const CANCELS_PER_SECOND = 1_000

/**
 * A token bucket for the CANCEL frames of one connection. It stops a peer that wastes the server's time by calling and
 * cancelling in a loop.
 */
export class CancelBudget {
  #left = CANCELS_MAX
  #atMs: number

  constructor(nowMs: number) {
    this.#atMs = nowMs
  }

  /** Returns false if the budget is exhausted. */
  take(nowMs: number): boolean {
    const back = ((nowMs - this.#atMs) * CANCELS_PER_SECOND) / 1000
    this.#left = Math.min(CANCELS_MAX, this.#left + Math.max(0, back))
    this.#atMs = nowMs
    if (this.#left < 1) return false
    this.#left--
    return true
  }
}
