import type { LogIndex } from '../../protocols/consensus/index.ts'

interface Waiter {
  readonly index: number
  readonly reached: () => void
  readonly failed: (error: unknown) => void
  readonly untilMs: number
}

/** The index of the last entry applied on this node, with the callers that wait for a later index. */
export class AppliedIndex {
  #index: number
  /** Sorted by index, lowest first. */
  #waiting: Waiter[] = []

  constructor(index: number) {
    this.#index = index
  }

  get value(): LogIndex {
    return this.#index as LogIndex
  }

  /** Calls `reached` once the log is applied up to `index`, at once if it already is. `expire` enforces `untilMs`. */
  when(
    index: number,
    reached: () => void,
    failed: (error: unknown) => void,
    untilMs: number = Number.POSITIVE_INFINITY,
  ): void {
    if (index <= this.#index) {
      reached()
      return
    }
    const at = this.#waiting.findLastIndex((other) => other.index <= index) + 1
    this.#waiting.splice(at, 0, { index, reached, failed, untilMs })
  }

  advance(index: number): void {
    this.#index = index
  }

  /** Calls the waiters whose index was reached. They may register again. */
  notify(): void {
    while (this.#waiting.length > 0 && this.#waiting[0]!.index <= this.#index)
      this.#waiting.shift()!.reached()
  }

  fail(error: unknown): void {
    for (const { failed } of this.#waiting.splice(0)) failed(error)
  }

  expire(nowMs: number, errorOf: (index: number) => unknown): void {
    const expired = this.#waiting.filter(({ untilMs }) => untilMs <= nowMs)
    if (expired.length === 0) return
    this.#waiting = this.#waiting.filter(({ untilMs }) => untilMs > nowMs)
    for (const { index, failed } of expired) failed(errorOf(index))
  }
}
