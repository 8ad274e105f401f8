import { type Priority, shareOf } from './priority.ts'

/** The limit starts when this many more calls have timed out than have ended in time. */
const EXCESS_TIMEOUTS = 10
/** Those calls must have arrived over this share of their timeout, so that a single pause or burst starts no limit. */
const ARRIVAL_SPAN_SHARE = 1 / 4
/** The limit ends after this many times the timeout without a call that timed out. */
const LASTING_TIMEOUTS = 30
/** Least time after which it ends, in ms. It outlasts the first pauses of a consumer's circuit breaker. */
const LASTING_MS_MIN = 30_000
/** Factor on the limit of a method that has been idle. Timeouts leave the limit at half of what a burst can finish. */
const BURST_FACTOR = 2
/** Decrease for a timeout. When all calls in flight time out, the limit therefore halves. */
const DECREASE = 1 / 2
/** Least increase for a response. In a lasting overload, one call times out for every `DECREASE / INCREASE_MIN` responses. */
const INCREASE_MIN = 1 / 30
/** The increase is the amount by which the slowest recent response stayed below this share of its timeout. */
const SLOW_SHARE = 2 / 3
/** Factor by which each response reduces the weight of the slowest one. */
const DECAY = 0.98

/**
 * A limit on the concurrent calls of one method, which exists only after most of them have timed out.
 *
 * A handler may wait in a queue that the provider cannot see, such as that of a connection pool. Under overload, that
 * queue grows until every call is late. This limit keeps it as short as the callers' timeout requires: each timeout lowers
 * the limit, and each response raises it.
 *
 * Calls with similar timeouts share a limit, so that an impatient caller does not lower that of the others. Every limit
 * counts all calls of the method.
 *
 * The owner reports each call that has `started` once, with `responded`, `timedOut` or `cancelled`. After the last two, it
 * also calls `abandonedEnded` when the handler ends.
 */
export class OverloadLimit {
  /** Calls whose caller still waits. */
  #awaited = 0
  /** Handlers that still run after their caller has given up. They keep their place in the hidden queue. */
  #abandoned = 0
  #lastAbandonedMs = Number.NEGATIVE_INFINITY
  /** Handlers that were abandoned up to this time no longer count. */
  #forgottenUpToMs = Number.NEGATIVE_INFINITY
  /** By `classOf` the timeout. */
  readonly #series = new Map<number, TimeoutSeries>()

  get inFlight(): number {
    return this.#awaited + this.#abandoned
  }

  /** True if a call with this much time may start. */
  admits(nowMs: number, timeoutMs: number, priority: Priority): boolean {
    const series = this.#seriesOf(nowMs, timeoutMs)
    if (series?.limit === undefined) return true
    if (this.inFlight === 0 && !isStrained(series, nowMs, timeoutMs)) series.allowsBurst = true

    // One call is always admitted. It shows when the queue has drained, or that the abandoned handlers hang elsewhere.
    if (this.#awaited === 0) return true

    if (this.inFlight < shareOf(series.limit * (series.allowsBurst ? BURST_FACTOR : 1), priority)) return true
    strain(series, nowMs)
    return false
  }

  started(): void {
    this.#awaited++
  }

  /** Reports a call that has returned a result or an error before its deadline. */
  responded(nowMs: number, arrivedMs: number, timeoutMs: number): void {
    this.#awaited--
    if (this.#abandoned > 0 && arrivedMs > this.#lastAbandonedMs) this.#forgetAbandoned()

    const series = this.#seriesOf(nowMs, timeoutMs)
    if (series === undefined) return
    if (series.limit === undefined) {
      if (--series.excess === 0) this.#series.delete(classOf(timeoutMs))
      return
    }

    series.usedShare = Math.max((nowMs - arrivedMs) / timeoutMs, series.usedShare * DECAY)
    // A limit that rejects nothing is not tested, and would grow far beyond the capacity.
    if (isStrained(series, nowMs, timeoutMs))
      series.limit += Math.max(INCREASE_MIN, SLOW_SHARE - series.usedShare)
  }

  timedOut(nowMs: number, arrivedMs: number, timeoutMs: number): void {
    this.cancelled(nowMs)

    const series = this.#seriesOf(nowMs, timeoutMs) ?? this.#beginSeries(arrivedMs, timeoutMs)
    series.endsAtMs = nowMs + Math.max(LASTING_MS_MIN, LASTING_TIMEOUTS * timeoutMs)
    strain(series, nowMs)
    if (series.limit !== undefined) {
      series.limit = Math.max(1, series.limit - DECREASE)
      return
    }

    series.excess = Math.min(EXCESS_TIMEOUTS, series.excess + 1)
    const isLasting = arrivedMs - series.firstArrivalMs >= ARRIVAL_SPAN_SHARE * timeoutMs
    if (series.excess === EXCESS_TIMEOUTS && isLasting) series.limit = Math.max(1, this.#awaited)
  }

  cancelled(nowMs: number): void {
    this.#awaited--
    this.#abandoned++
    this.#lastAbandonedMs = nowMs
  }

  /** Reports the end of a handler whose call timed out or was cancelled at `abandonedMs`. */
  abandonedEnded(abandonedMs: number): void {
    if (abandonedMs > this.#forgottenUpToMs) this.#abandoned--
  }

  /** A later call has overtaken these handlers, so they delay nothing, and some may never end. */
  #forgetAbandoned(): void {
    this.#abandoned = 0
    this.#forgottenUpToMs = this.#lastAbandonedMs
  }

  #seriesOf(nowMs: number, timeoutMs: number): TimeoutSeries | undefined {
    if (this.#series.size === 0) return undefined

    const timeoutClass = classOf(timeoutMs)
    const series = this.#series.get(timeoutClass)
    if (series === undefined || nowMs < series.endsAtMs) return series
    this.#series.delete(timeoutClass)
    return undefined
  }

  #beginSeries(firstArrivalMs: number, timeoutMs: number): TimeoutSeries {
    const series = {
      firstArrivalMs,
      endsAtMs: firstArrivalMs,
      strainedMs: firstArrivalMs,
      excess: 0,
      limit: undefined,
      usedShare: 0,
      allowsBurst: false,
    }
    this.#series.set(classOf(timeoutMs), series)
    return series
  }
}

/** The state from a first timeout until the method has recovered. */
interface TimeoutSeries {
  readonly firstArrivalMs: number
  endsAtMs: number
  /** Time of the latest rejection or timeout. */
  strainedMs: number
  /** Timeouts minus responses, until the limit starts. */
  excess: number
  limit: number | undefined
  /** The largest share of its timeout that a recent response has used. Quick ones, as from a cache, must not hide a queue. */
  usedShare: number
  allowsBurst: boolean
}

/** Rounds a timeout to one second times a power of two, and returns the exponent. */
function classOf(timeoutMs: number): number {
  return Math.round(Math.log2(Math.max(1, timeoutMs) / 1_000))
}

function strain(series: TimeoutSeries, nowMs: number): void {
  series.strainedMs = nowMs
  series.allowsBurst = false
}

function isStrained({ strainedMs }: TimeoutSeries, nowMs: number, timeoutMs: number): boolean {
  return nowMs - strainedMs < timeoutMs
}
