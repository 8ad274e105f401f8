import { CountWindow } from '../windows/count-window.ts'
import { TimeWindow } from '../windows/time-window.ts'

/** A breaker's sliding window of call outcomes. */
export interface OutcomeWindow {
  record(nowMs: number, failed: boolean, slow: boolean): void
  calls(nowMs: number): number
  failures(nowMs: number): number
  slows(nowMs: number): number
  clear(): void
}

/** The last `size` calls. */
export class CountedOutcomes implements OutcomeWindow {
  readonly #window: CountWindow

  constructor(size: number) {
    this.#window = new CountWindow(size, 2)
  }

  record(_nowMs: number, failed: boolean, slow: boolean): void {
    this.#window.push((failed ? 1 : 0) | (slow ? 2 : 0))
  }

  calls(): number {
    return this.#window.length
  }

  failures(): number {
    return this.#window.count(0)
  }

  slows(): number {
    return this.#window.count(1)
  }

  clear(): void {
    this.#window.clear()
  }
}

const BUCKETS = 10

/** The calls of the last `windowMs`, and of up to a tenth of it more. */
export class TimedOutcomes implements OutcomeWindow {
  readonly #window: TimeWindow

  constructor(windowMs: number) {
    this.#window = new TimeWindow(windowMs, BUCKETS, 3)
  }

  record(nowMs: number, failed: boolean, slow: boolean): void {
    this.#window.add(nowMs, 0, 1)
    if (failed) this.#window.add(nowMs, 1, 1)
    if (slow) this.#window.add(nowMs, 2, 1)
  }

  calls(nowMs: number): number {
    return this.#window.total(nowMs, 0)
  }

  failures(nowMs: number): number {
    return this.#window.total(nowMs, 1)
  }

  slows(nowMs: number): number {
    return this.#window.total(nowMs, 2)
  }

  clear(): void {
    this.#window.clear()
  }
}
