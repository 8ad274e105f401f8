/** One reading of the monotonic clock and the wall clock. */
export interface Moment {
  readonly monotonicMs: number
  readonly wallMs: number
}

/** Tolerated rate difference between the engine's clock and ours; far above the drift of real clocks. */
const DRIFT = 0.01

/**
 * The client's conservative estimate of how long its session stays valid. The engine counts `ttlMs` from when it
 * received the last request. The client counts from when it sent that request, so its deadline is never the later one.
 *
 * The monotonic clock stops while the machine is suspended, and the wall clock can be set. The one that shows more
 * elapsed time is used.
 */
export class LeaseValidity {
  #ttlMs: number
  #renewedAt: Moment

  /** `sentAt`: send time of the request that confirmed the session. */
  constructor(ttlMs: number, sentAt: Moment) {
    this.#ttlMs = ttlMs * (1 - DRIFT)
    this.#renewedAt = sentAt
  }

  /** Records a successful renewal that was sent at `sentAt`. */
  renewed(sentAt: Moment): void {
    if (sentAt.monotonicMs > this.#renewedAt.monotonicMs) this.#renewedAt = sentAt
  }

  /** Records a new TTL, which the engine granted to a request sent at or after `sentAt`. */
  granted(ttlMs: number, sentAt: Moment): void {
    this.#ttlMs = ttlMs * (1 - DRIFT)
    this.renewed(sentAt)
  }

  /** Remaining validity, in ms; 0 or less once it has expired. */
  leftMs(now: Moment): number {
    const passedMs = Math.max(
      now.monotonicMs - this.#renewedAt.monotonicMs,
      now.wallMs - this.#renewedAt.wallMs,
    )
    return this.#ttlMs - passedMs
  }
}
