import { warnOfHook } from './log.ts'

/** Time for which most calls must have timed out, in ms. */
const LASTING_MS = 10_000
/** Number of different seconds that must have a timeout, so that one pause and a stray call cause no warning. */
const SECONDS_MIN = 4
/** A longer time without a timeout ends a series, in ms. An open circuit breaker causes shorter gaps. */
const GAP_MS_MAX = 65_000
/** Shortest time between two warnings, in ms. */
const REPEAT_MS = 300_000

/** The calls that time out, such as `calls of stock`, and whole sentences that say what to set. */
interface OverloadAdvice {
  readonly calls: string
  readonly advice: string
}

/**
 * Warns when most calls of one service or bulkhead have timed out for ten seconds. Only the user knows the
 * capacity, so the warning names the option that limits the wait.
 *
 * A series begins with a timeout, and ends as soon as the timeouts are no longer the majority of its calls. That
 * needs no timer, and a call that ends in time reads no clock. The owner reports neither refused nor cancelled
 * calls: refusals would hide that none of the admitted calls ends in time.
 */
export class OverloadWarning<Call> {
  readonly #describe: (latest: Call) => OverloadAdvice
  /** Timeouts in the current series; 0 if there is none. */
  #timeouts = 0
  #inTime = 0
  #seconds = 0
  #firstMs = 0
  #latestMs = 0
  #quietUntilMs = Number.NEGATIVE_INFINITY

  constructor(describe: (latest: Call) => OverloadAdvice) {
    this.#describe = describe
  }

  /** Records a call that has returned a result or an error before its deadline. */
  endedInTime(): void {
    if (this.#timeouts > 0 && ++this.#inTime >= this.#timeouts) this.#timeouts = 0
  }

  timedOut(nowMs: number, call: Call): void {
    if (nowMs < this.#quietUntilMs) return

    if (this.#timeouts === 0 || nowMs - this.#latestMs > GAP_MS_MAX) this.#beginSeries(nowMs)
    else if (Math.floor(nowMs / 1_000) > Math.floor(this.#latestMs / 1_000)) this.#seconds++
    this.#timeouts++
    this.#latestMs = nowMs

    if (nowMs - this.#firstMs >= LASTING_MS && this.#seconds >= SECONDS_MIN) this.#warn(nowMs, call)
  }

  #beginSeries(nowMs: number): void {
    this.#timeouts = 0
    this.#inTime = 0
    this.#seconds = 1
    this.#firstMs = nowMs
  }

  #warn(nowMs: number, call: Call): void {
    const share = `${this.#timeouts} of ${this.#timeouts + this.#inTime}`
    const seconds = Math.round((nowMs - this.#firstMs) / 1_000)
    this.#timeouts = 0
    this.#quietUntilMs = nowMs + REPEAT_MS

    // An overload causes other warnings too, which must not use up the rate limit of this one.
    const { calls, advice } = this.#describe(call)
    warnOfHook(calls, 'FenbuOverload', () => ({
      problem: `${share} ${calls} timed out in the last ${seconds} s. ${advice} If they also time out without load, check what they wait for, or raise the caller's timeoutMs.`,
    }))
  }
}
