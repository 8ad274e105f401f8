const LEASE_MS = 400
const RENEW_MS = 100
/** The lease of a predecessor whose clock is a tenth too slow, on a clock that is a tenth too fast. */
const SUCCESSOR_WAIT_MS = (LEASE_MS * 1.1) / 0.9

/**
 * A leader's right to deliver in one epoch: a synchronous form of `DeliveryLease` in `src/mq/server/cluster`. It lasts
 * for `LEASE_MS` from the start of a read barrier that succeeded, and begins once any predecessor's lease has expired.
 */
export class ModelLease {
  readonly epoch: number
  readonly #startsMs: number
  #endsMs = Number.NEGATIVE_INFINITY
  /** Time of the next renewal; infinite while one is in flight. */
  #renewsMs: number

  constructor(epoch: number, nowMs: number) {
    this.epoch = epoch
    this.#startsMs = nowMs + SUCCESSOR_WAIT_MS
    this.#renewsMs = nowMs
  }

  isHeld(nowMs: number): boolean {
    return nowMs >= this.#startsMs && nowMs < this.#endsMs
  }

  renewIfDue(nowMs: number, readBarrier: (ended: (isConfirmed: boolean) => void) => void): void {
    if (nowMs < this.#renewsMs) return
    this.#renewsMs = Number.POSITIVE_INFINITY
    readBarrier((isConfirmed) => {
      this.#renewsMs = nowMs + RENEW_MS
      if (isConfirmed) this.#endsMs = nowMs + LEASE_MS
    })
  }
}
