/** One moment on both clocks of a process. */
export interface Moment {
  readonly monotonicMs: number
  readonly wallMs: number
}

/** How much faster than ours the clock of an engine may run: far more than any quartz does. */
const DRIFT = 0.01

/**
 * How long this side may believe that a session lives. The engine counts the session's `ttlMs` from the last request
 * that it received, which cannot be before that request was sent: so this side counts from there, and is never later.
 *
 * The monotonic clock stands still while the machine sleeps, and the wall clock can be set: whichever says that more
 * time has passed is believed.
 */
export class LeaseValidity {
  #ttlMs: number
  #renewedAt: Moment

  /** `sentAt`: when the request was sent that the engine has answered with the session. */
  constructor(ttlMs: number, sentAt: Moment) {
    this.#ttlMs = ttlMs * (1 - DRIFT)
    this.#renewedAt = sentAt
  }

  /** The engine answered, for this session, a request that was sent at that moment. */
  renewed(sentAt: Moment): void {
    if (sentAt.monotonicMs > this.#renewedAt.monotonicMs) this.#renewedAt = sentAt
  }

  /** The engine holds the session for another time from now on; it said so to a request that was not sent before then. */
  granted(ttlMs: number, sentAt: Moment): void {
    this.#ttlMs = ttlMs * (1 - DRIFT)
    this.renewed(sentAt)
  }

  /** Time left, ms; 0 or less once it is over. */
  leftMs(now: Moment): number {
    const passedMs = Math.max(
      now.monotonicMs - this.#renewedAt.monotonicMs,
      now.wallMs - this.#renewedAt.wallMs,
    )
    return this.#ttlMs - passedMs
  }
}
