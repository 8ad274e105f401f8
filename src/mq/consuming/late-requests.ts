import type { Clock } from '../../platform/base/index.ts'
import { remainingMs } from '../failures/expiry.ts'
import { HEADER } from '../messages/message-headers.ts'
import type { Delivery } from './delivery.ts'

/** Number of recent requests whose durations predict that of the next. */
const DURATIONS_KEPT = 20
/** Share of those requests that may be slower than the prediction, so that one outlier does not decide it. */
const SLOWER_SHARE = 1 / 10
/** Time that a reply needs beyond its handler, for its delivery and for small differences between clocks, in ms. */
const MARGIN_MS_MAX = 100
/** Share of its timeout to which that margin is limited. */
const MARGIN_SHARE_MAX = 1 / 10
/** A request that has waited for less than this share of its timeout has met no backlog, and always runs. */
const WAITED_SHARE_MIN = 1 / 10
/** An overload ends after this many times the timeout without a late or skipped request. */
const OVERLOAD_TIMEOUTS = 2

/**
 * Decides which requests one consumer skips.
 *
 * An overloaded queue delivers each request just before it expires, so every reply is late. Once a reply has been late,
 * the consumer therefore skips the requests that have less time left than its handler has recently needed. Until then
 * it skips none, so a burst that can be answered in time is never affected.
 */
export class LateRequests {
  readonly #clock: Clock
  /** From the start of the handler until the confirm of its reply, in ms; oldest first. */
  readonly #durationsMs: number[] = []
  #overloadedUntilMs = Number.NEGATIVE_INFINITY

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** Returns the reason why a request is skipped; undefined if its handler runs. */
  reasonToSkip(delivery: Delivery): string | undefined {
    const timeoutMs = timeoutOf(delivery)
    if (timeoutMs === undefined || this.#clock.monotonicMs() >= this.#overloadedUntilMs) return undefined
    // Its requester would be told that it has not run.
    if (delivery.redelivered) return undefined

    const leftMs = remainingMs(delivery, this.#clock)
    if (timeoutMs - leftMs < WAITED_SHARE_MIN * timeoutMs) return undefined
    const neededMs = this.#usualDurationMs(timeoutMs) + marginMs(timeoutMs)
    if (leftMs >= neededMs) return undefined

    this.#noteOverload(timeoutMs)
    return `the request had ${Math.max(0, Math.round(leftMs))} of its ${timeoutMs} ms left, and a reply takes about ${Math.round(neededMs)} ms`
  }

  /** Reports a request that was not skipped. `durationMs` is undefined if it has failed. */
  ended(delivery: Delivery, durationMs: number | undefined): void {
    const timeoutMs = timeoutOf(delivery)
    if (timeoutMs === undefined) return

    if (durationMs !== undefined && this.#durationsMs.push(durationMs) > DURATIONS_KEPT)
      this.#durationsMs.shift()
    if (remainingMs(delivery, this.#clock) < marginMs(timeoutMs)) this.#noteOverload(timeoutMs)
  }

  #noteOverload(timeoutMs: number): void {
    const untilMs = this.#clock.monotonicMs() + OVERLOAD_TIMEOUTS * timeoutMs
    this.#overloadedUntilMs = Math.max(this.#overloadedUntilMs, untilMs)
  }

  /** A run that took longer than this whole timeout was another kind of work, or has hung. */
  #usualDurationMs(timeoutMs: number): number {
    const longestFirst = this.#durationsMs.filter((ms) => ms < timeoutMs).sort((one, other) => other - one)
    return longestFirst[Math.floor(SLOWER_SHARE * longestFirst.length)] ?? 0
  }
}

/** Undefined unless the message expires when its requester stops waiting. */
function timeoutOf({ message }: Delivery): number | undefined {
  const timeoutMs = message.properties.headers?.get(HEADER.TIMEOUT)
  return typeof timeoutMs === 'number' ? timeoutMs : undefined
}

function marginMs(timeoutMs: number): number {
  return Math.min(MARGIN_MS_MAX, MARGIN_SHARE_MAX * timeoutMs)
}
