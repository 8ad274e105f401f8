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
/** A reply with less than this share of its timeout left prolongs an overload. Skips keep most replies from being late. */
const NEARLY_LATE_SHARE = 1 / 5
/** An overload ends after this many times the timeout without such a reply. */
const OVERLOAD_TIMEOUTS = 2

/**
 * Decides which requests one consumer skips.
 *
 * An overloaded queue delivers each request just before it expires, so every reply is late. Once a backlog has made a
 * reply late, the consumer therefore skips the requests that have less time left than its handler has recently needed.
 * Until then it skips none, so a burst that can be answered in time is never affected.
 *
 * A skip rests on a prediction that may be wrong, so only requests that have run start or prolong an overload.
 */
export class LateRequests {
  readonly #clock: Clock
  /** From the start of the handler until the confirm of its reply, in ms; oldest first. */
  readonly #durationsMs: number[] = []
  #overloadedUntilMs = Number.NEGATIVE_INFINITY
  /** Time at which the latest request ended or was skipped. */
  #freedMs = Number.NEGATIVE_INFINITY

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
    if (!hasWaited(timeoutMs, leftMs)) return undefined
    const neededMs = this.#usualDurationMs(timeoutMs) + marginMs(timeoutMs)
    if (leftMs >= neededMs) return undefined

    this.#freedMs = this.#clock.monotonicMs()
    return `the request had ${Math.max(0, Math.round(leftMs))} of its ${timeoutMs} ms left, and a reply takes about ${Math.round(neededMs)} ms`
  }

  /** Runs a request that is not skipped. `answer` resolves when its reply is confirmed. */
  async run(delivery: Delivery, answer: () => Promise<void>): Promise<void> {
    const timeoutMs = timeoutOf(delivery)
    if (timeoutMs === undefined) return await answer()

    const startedMs = this.#clock.monotonicMs()
    // A backlog fills a free slot at once. Otherwise the request only seems to have waited, as when the clocks differ.
    const isFromBacklog =
      hasWaited(timeoutMs, remainingMs(delivery, this.#clock)) &&
      delivery.receivedMs - this.#freedMs < WAITED_SHARE_MIN * timeoutMs
    try {
      await answer()
      if (this.#durationsMs.push(this.#clock.monotonicMs() - startedMs) > DURATIONS_KEPT)
        this.#durationsMs.shift()
    } finally {
      this.#freedMs = this.#clock.monotonicMs()
      // A longer run would have been late without any backlog.
      if (isFromBacklog && this.#freedMs - startedMs < timeoutMs) this.#noteIfLate(delivery, timeoutMs)
    }
  }

  #noteIfLate(delivery: Delivery, timeoutMs: number): void {
    const nowMs = this.#clock.monotonicMs()
    const leftMsMin = nowMs < this.#overloadedUntilMs ? NEARLY_LATE_SHARE * timeoutMs : marginMs(timeoutMs)
    if (remainingMs(delivery, this.#clock) < leftMsMin)
      this.#overloadedUntilMs = Math.max(this.#overloadedUntilMs, nowMs + OVERLOAD_TIMEOUTS * timeoutMs)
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

function hasWaited(timeoutMs: number, leftMs: number): boolean {
  return timeoutMs - leftMs >= WAITED_SHARE_MIN * timeoutMs
}

function marginMs(timeoutMs: number): number {
  return Math.min(MARGIN_MS_MAX, MARGIN_SHARE_MAX * timeoutMs)
}
