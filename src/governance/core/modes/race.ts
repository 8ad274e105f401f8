/** Concurrent attempts of one call. The first result wins, and the others are cancelled. */
export class Race {
  #running = 0
  #won = false

  get running(): number {
    return this.#running
  }

  onStart(): void {
    this.#running++
  }

  /** True for the first result; the caller must then cancel the other attempts. */
  onAnswer(): boolean {
    this.#running--
    const first = !this.#won
    this.#won = true
    return first
  }

  /** True if the call has failed: no attempt has won, and none is left. */
  onFailure(): boolean {
    this.#running--
    return this.#running === 0 && !this.#won
  }
}
