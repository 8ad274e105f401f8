/** A timeout below this share of the configured one is shortened. An inherited deadline always loses a little. */
const FULL_SHARE = 0.9
/** Number of consecutive shortened calls that must time out before the instance is skipped. */
const TIMEOUTS_MIN = 5
/** Longest time for which those calls must go without a response, in ms; a shorter configured timeout replaces it. */
const UNANSWERED_MS_MAX = 5_000
/** Interval at which one call still reaches a skipped instance, in ms. */
const PROBE_INTERVAL_MS = 1_000

/** True if a call has much less time than the configured timeout, so that its expiry does not show a failure. */
export function isShortened(timeoutMs: number, configuredMs: number): boolean {
  return timeoutMs < configuredMs * FULL_SHARE
}

/**
 * The timeouts of shortened calls to one method of one instance. They cannot tell a hanging method from one that is
 * slower than these callers want, so they affect only calls that have no more time: once the method has answered nothing
 * for the configured timeout, such calls skip the instance. A call with more time is never affected.
 */
export class ShortTimeouts {
  /** The timeouts of the latest calls that expired since the last response, in ms. */
  readonly #latestMs: number[] = []
  #unansweredSinceMs = 0
  /** Calls with up to this much time skip the instance, in ms; 0 for none. */
  #skippedUpToMs = 0
  #probeAtMs = 0

  /** Time until a call with this timeout may be sent, in ms; 0 if it may now. */
  retryAfterMs(nowMs: number, timeoutMs: number): number {
    return timeoutMs > this.#skippedUpToMs ? 0 : Math.max(0, Math.ceil(this.#probeAtMs - nowMs))
  }

  onStart(nowMs: number, timeoutMs: number): void {
    if (timeoutMs <= this.#skippedUpToMs) this.#probeAtMs = nowMs + PROBE_INTERVAL_MS
  }

  onResponse(): void {
    if (this.#latestMs.length === 0) return
    this.#latestMs.length = 0
    this.#skippedUpToMs = 0
  }

  onTimeout(nowMs: number, timeoutMs: number, configuredMs: number): void {
    const latest = this.#latestMs
    if (latest.length === 0) this.#unansweredSinceMs = nowMs
    if (latest.push(timeoutMs) > TIMEOUTS_MIN) latest.shift()
    const isLongEnough = nowMs - this.#unansweredSinceMs >= Math.min(configuredMs, UNANSWERED_MS_MAX)
    if (latest.length < TIMEOUTS_MIN || !isLongEnough) return
    if (this.#skippedUpToMs === 0) this.#probeAtMs = nowMs + PROBE_INTERVAL_MS
    // The shortest, so that calls with a very short timeout cannot lock out the others by taking every probe.
    this.#skippedUpToMs = Math.min(...latest) / FULL_SHARE
  }
}

/** A timer that fires later than this, in ms, follows a pause of this process, for which no callee is blamed. */
export const OWN_PAUSE_MS = 250
