/** The requeued messages of a backlog: the sequence numbers that are ready again, and the delivery counts. */
export class RequeuedMessages {
  /** In descending order when `#isSorted`. */
  readonly #waiting: number[] = []
  #isSorted = true
  readonly #times = new Map<number, number>()

  /** The lowest ready sequence number, if any. */
  get lowest(): number | undefined {
    if (!this.#isSorted) this.#waiting.sort((a, b) => b - a)
    this.#isSorted = true
    return this.#waiting.at(-1)
  }

  /** The ready sequence numbers, in any order. */
  get waiting(): readonly number[] {
    return this.#waiting
  }

  add(sequence: number): void {
    const last = this.#waiting.at(-1)
    if (last !== undefined && last < sequence) this.#isSorted = false
    this.#waiting.push(sequence)
  }

  takeLowest(): void {
    this.#waiting.pop()
  }

  takeAll(): readonly number[] {
    return this.#waiting.splice(0)
  }

  timesOf(sequence: number): number {
    return this.#times.size === 0 ? 0 : (this.#times.get(sequence) ?? 0)
  }

  setTimes(sequence: number, times: number): void {
    this.#times.set(sequence, times)
  }

  /** Drops the delivery count of a settled message. */
  forget(sequence: number): void {
    if (this.#times.size > 0) this.#times.delete(sequence)
  }

  clear(): void {
    this.#waiting.length = 0
    this.#times.clear()
  }

  /** Returns the delivery counts as flat pairs: sequence, count. */
  times(): readonly number[] {
    return [...this.#times].flat()
  }
}
