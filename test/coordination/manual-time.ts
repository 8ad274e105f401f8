import type { Clock, Timer, Timers } from '../../src/platform/base/index.ts'

interface Due extends Timer {
  readonly atMs: number
  readonly action: () => void
}

/** A clock that the test advances. */
export class ManualTime implements Clock, Timers {
  nowMs = 0
  #due: Due[] = []

  monotonicMs(): number {
    return this.nowMs
  }

  wallMs(): number {
    return this.nowMs
  }

  after(delayMs: number, action: () => void): Timer {
    const timer = { atMs: this.nowMs + delayMs, action, cancel: () => this.#forget(timer) }
    this.#due.push(timer)
    return timer
  }

  /** Lets time pass, and each timer run when it is due. */
  advance(ms: number): void {
    const untilMs = this.nowMs + ms
    for (let next = this.#next(untilMs); next !== undefined; next = this.#next(untilMs)) {
      this.nowMs = Math.max(this.nowMs, next.atMs)
      this.#forget(next)
      next.action()
    }
    this.nowMs = untilMs
  }

  /** Time passes while nothing runs: what was due runs late, at the end of it. */
  stall(ms: number): void {
    this.nowMs += ms
    this.advance(0)
  }

  #next(untilMs: number): Due | undefined {
    const first = this.#due.toSorted((a, b) => a.atMs - b.atMs)[0]
    return first !== undefined && first.atMs <= untilMs ? first : undefined
  }

  #forget(timer: Due): void {
    this.#due = this.#due.filter((other) => other !== timer)
  }
}
