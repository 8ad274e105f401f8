import { type Priority, shareOf } from './priority.ts'

/** A method is slow if `SLOW_RESPONSES` of this many recent responses were. A queue for one connection gives no more before it is too long. */
const RESPONSES_KEPT = 5
const SLOW_RESPONSES = 2
/** A response is slow if it has taken more than this share of the timeout. */
const SLOW_SHARE = 1 / 2
/** A timeout also counts for this many times the timeout after a slow phase. Once all queued calls are late, only cache hits respond. */
const SLOW_TIMEOUTS = 3
/** The limit starts when this many more calls have timed out than have ended in time. */
const EXCESS_TIMEOUTS = 10
/** Those calls must have arrived over this share of their timeout, so that a single burst starts no limit. */
const ARRIVAL_SPAN_SHARE = 1 / 4
/** The limit ends when the method has been quick for this many times the timeout, without a rejection. */
const QUICK_TIMEOUTS = 3
/** It also ends after this many times the timeout without a timeout that counts. */
const LASTING_TIMEOUTS = 30
/** Least time after which it ends, in ms. It outlasts the first pauses of a consumer's circuit breaker. */
const LASTING_MS_MIN = 30_000
/** Factor on the limit of a method that has been idle. Timeouts leave the limit at half of what a burst can finish. */
const BURST_FACTOR = 2
/** Decrease for a timeout. When all calls in flight time out, the limit therefore halves. */
const DECREASE = 1 / 2
/** Increase for a response of a slow method. In a lasting overload, one call times out for every `DECREASE / SLOW_INCREASE` responses. */
const SLOW_INCREASE = 1 / 30
/** Increase for a response of a quick method. The queue that a larger one builds would be noticed too late. */
const QUICK_INCREASE = 1 / 2

/**
 * A limit on the concurrent calls of one method, which exists only after most of them have timed out.
 *
 * A handler may wait in a queue that the provider cannot see, such as that of a connection pool. Under overload, that
 * queue grows until every call is late. This limit keeps it as short as the callers' timeout requires: each timeout lowers
 * the limit, and each response raises it.
 *
 * Such a queue also delays the calls that succeed, whereas an outage, a hung shard or a long tail leaves most of them
 * quick. A timeout therefore counts only during and just after a phase of slow responses.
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
  /** A ring buffer with the latencies of the latest responses, in ms. */
  readonly #latenciesMs = new Float64Array(RESPONSES_KEPT)
  #nextLatency = 0
  /** By `classOf` the timeout: the time of the latest slow response of a slow phase. */
  readonly #slowAtMs = new Map<number, number>()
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
    this.#latenciesMs[this.#nextLatency] = nowMs - arrivedMs
    this.#nextLatency = (this.#nextLatency + 1) % RESPONSES_KEPT
    if (nowMs - arrivedMs > SLOW_SHARE * timeoutMs && this.#isSlow(timeoutMs))
      this.#slowAtMs.set(classOf(timeoutMs), nowMs)

    const series = this.#seriesOf(nowMs, timeoutMs)
    if (series === undefined) return
    if (series.limit === undefined) {
      if (--series.excess === 0) this.#series.delete(classOf(timeoutMs))
      return
    }

    if (arrivedMs > series.startedMs) series.drainedMs ??= nowMs
    const isSlow = this.#isSlow(timeoutMs)
    // A limit that rejects nothing is not tested, and would grow far beyond the capacity.
    if (isStrained(series, nowMs, timeoutMs)) series.limit += isSlow ? SLOW_INCREASE : QUICK_INCREASE

    series.quickSinceMs = isSlow ? undefined : (series.quickSinceMs ?? nowMs)
    if (nowMs - (series.quickSinceMs ?? nowMs) >= QUICK_TIMEOUTS * timeoutMs)
      this.#series.delete(classOf(timeoutMs))
  }

  timedOut(nowMs: number, arrivedMs: number, timeoutMs: number): void {
    this.cancelled(nowMs)

    const sinceSlowMs = nowMs - (this.#slowAtMs.get(classOf(timeoutMs)) ?? Number.NEGATIVE_INFINITY)
    const isSlow = this.#isSlow(timeoutMs) || sinceSlowMs < SLOW_TIMEOUTS * timeoutMs
    const current = this.#seriesOf(nowMs, timeoutMs)
    if (current?.limit !== undefined && current.drainedMs !== undefined && arrivedMs >= current.drainedMs) {
      // No queue of this method explains a timeout beside quick responses, or one at the lowest limit.
      if (!isSlow || current.limit - DECREASE < 1) {
        this.#series.delete(classOf(timeoutMs))
        return
      }
    }
    if (!isSlow) return

    const series = current ?? this.#beginSeries(arrivedMs, timeoutMs)
    series.endsAtMs = nowMs + Math.max(LASTING_MS_MIN, LASTING_TIMEOUTS * timeoutMs)
    strain(series, nowMs)
    if (series.limit !== undefined) {
      series.limit = Math.max(1, series.limit - DECREASE)
      return
    }

    series.excess = Math.min(EXCESS_TIMEOUTS, series.excess + 1)
    const isLasting = arrivedMs - series.firstArrivalMs >= ARRIVAL_SPAN_SHARE * timeoutMs
    if (series.excess < EXCESS_TIMEOUTS || !isLasting) return
    series.limit = Math.max(1, this.#awaited)
    series.startedMs = nowMs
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

  #isSlow(timeoutMs: number): boolean {
    let slow = 0
    for (const latencyMs of this.#latenciesMs) if (latencyMs > SLOW_SHARE * timeoutMs) slow++
    return slow >= SLOW_RESPONSES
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
      startedMs: firstArrivalMs,
      drainedMs: undefined,
      quickSinceMs: undefined,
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
  /** Time at which the limit started. */
  startedMs: number
  /** Time of the first response to a call that the limit admitted. The earlier queue had drained by then. */
  drainedMs: number | undefined
  /** Time of the first of the responses since which the method has been quick and has rejected nothing. */
  quickSinceMs: number | undefined
  allowsBurst: boolean
}

/** Rounds a timeout to one second times a power of two, and returns the exponent. */
function classOf(timeoutMs: number): number {
  return Math.round(Math.log2(Math.max(1, timeoutMs) / 1_000))
}

function strain(series: TimeoutSeries, nowMs: number): void {
  series.strainedMs = nowMs
  series.quickSinceMs = undefined
  series.allowsBurst = false
}

function isStrained({ strainedMs }: TimeoutSeries, nowMs: number, timeoutMs: number): boolean {
  return nowMs - strainedMs < timeoutMs
}
