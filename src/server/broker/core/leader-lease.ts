/** Time for which a new leader waits before it serves. All members of a rolling deploy must agree on it: no lease may be longer. */
export const LEASE_MS = 400
/** Time for which a confirmed leadership allows deliveries. The successor's clock may run a tenth faster. */
const HOLD_MS = 0.9 * LEASE_MS
/** Renewals overlap, so that the lease has no gaps on links with a round trip of 200 ms. */
const RENEW_MS = 75
/** More renewals in flight would mean that the oldest has expired already. */
const RENEWALS_MAX = Math.ceil(HOLD_MS / RENEW_MS)

/**
 * The timing of a leader's right to deliver, for one period of leadership. It begins once every lease of an earlier
 * leader has expired, and lasts for `HOLD_MS` from the start of a read barrier that succeeded. Times are monotonic.
 */
export class LeaderLease {
  readonly epoch: number
  readonly #startsMs: number
  #endsMs = Number.NEGATIVE_INFINITY
  /** Time of the next renewal, and the number in flight. */
  #renewsMs: number
  #renewals = 0

  constructor(epoch: number, nowMs: number) {
    this.epoch = epoch
    this.#startsMs = nowMs + LEASE_MS
    this.#renewsMs = nowMs
  }

  isHeld(nowMs: number): boolean {
    return nowMs >= this.#startsMs && nowMs < this.#endsMs
  }

  /** `readBarrier` calls `ended` once: with true if the barrier succeeded and this node still leads in `epoch`. */
  renewIfDue(nowMs: number, readBarrier: (ended: (isConfirmed: boolean) => void) => void): void {
    if (nowMs < this.#renewsMs || this.#renewals >= RENEWALS_MAX) return
    this.#renewsMs = nowMs + RENEW_MS
    this.#renewals++
    readBarrier((isConfirmed) => {
      this.#renewals--
      if (isConfirmed) this.#endsMs = Math.max(this.#endsMs, nowMs + HOLD_MS)
    })
  }
}
