export const RENEWALS_PER_LEASE = 3
const RETRIES_PER_GRACE = 4
const RETRY_DELAY_MS_MAX = 2_000
/** The gap that a new worker assumes, in ms. Without a bound, short-lived processes would never take a run over. */
const GAP_AT_START_MS = 600_000

/**
 * Delays a worker's takeovers after an outage of the database, during which no owner could renew its lease.
 *
 * A worker that had no answer for a third of the lease, or has just started, cannot tell a dead owner from one that was cut off
 * too. It gives the owners another third of the lease. A lease that had expired before the gap gets no such time, so slow or rare
 * polls delay a takeover, but never prevent it.
 */
export class TakeoverGrace {
  readonly #graceMs: number
  #answeredMs: number
  #gapStartMs = Number.MIN_SAFE_INTEGER
  #graceEndMs = Number.MIN_SAFE_INTEGER

  constructor(leaseMs: number, nowMs: number) {
    this.#graceMs = leaseMs / RENEWALS_PER_LEASE
    this.#answeredMs = nowMs - Math.max(GAP_AT_START_MS, leaseMs)
  }

  /** Records that the database has answered a poll. */
  answered(nowMs: number): void {
    // The difference is negative after the database's clock has stepped back.
    if (Math.abs(nowMs - this.#answeredMs) > this.#graceMs) {
      this.#gapStartMs = this.#answeredMs
      this.#graceEndMs = nowMs + this.#graceMs
    }
    this.#answeredMs = nowMs
  }

  /** The time by which a lease must have expired to be taken over. Undefined if any expired lease may be. */
  expiredByMs(nowMs: number): number | undefined {
    if (nowMs - this.#answeredMs > this.#graceMs) return this.#answeredMs
    return nowMs < this.#graceEndMs ? this.#gapStartMs : undefined
  }
}

/** Longest delay before an owner repeats a failed statement. Several attempts fit into the grace period. */
export function retryDelayMsMax(leaseMs: number): number {
  return Math.min(RETRY_DELAY_MS_MAX, leaseMs / RENEWALS_PER_LEASE / RETRIES_PER_GRACE)
}
