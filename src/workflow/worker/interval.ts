/** Paces background work by the database's clock. It is due at first, and also after that clock has stepped back. */
export class Interval {
  #fromMs = 0
  #untilMs = 0

  isDue(nowMs: number): boolean {
    return nowMs >= this.#untilMs || nowMs < this.#fromMs - 1_000
  }

  wait(nowMs: number, delayMs: number): void {
    this.#fromMs = nowMs
    this.#untilMs = nowMs + delayMs
  }
}
