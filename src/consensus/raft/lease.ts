/**
 * The leader lease for local reads (Raft thesis §6.4.1). A majority has agreed not to vote for another node for a
 * period. The leader counts it from before its heartbeat was sent, and shortens it by the configured clock drift.
 */
export class Lease {
  readonly #driftPercent: number
  /** The heartbeat round whose acknowledgements will renew the lease; undefined if none is pending. */
  #round: number | undefined
  #askedMs = 0
  #endMs = Number.NEGATIVE_INFINITY
  #isOver = false

  constructor(driftPercent: number) {
    this.#driftPercent = driftPercent
    this.#isOver = driftPercent === 0
  }

  /** Starts a renewal, unless one has been pending for less than `timeoutMs`. */
  ask(round: number, nowMs: number, patienceMs: number): void {
    if (this.#isOver || (this.#round !== undefined && nowMs - this.#askedMs < patienceMs)) return
    this.#round = round
    this.#askedMs = nowMs
  }

  get round(): number | undefined {
    return this.#round
  }

  renew(loyaltyMs: number): void {
    this.#round = undefined
    this.#endMs = this.#askedMs + loyaltyMs * (1 - this.#driftPercent / 100)
  }

  isHeld(nowMs: number): boolean {
    return !this.#isOver && nowMs < this.#endMs
  }

  get isGivenUp(): boolean {
    return this.#isOver && this.#driftPercent > 0
  }

  /** Ends the lease for the rest of the term: a TimeoutNow that was sent may take effect at any time. */
  giveUp(): void {
    this.#isOver = true
    this.#round = undefined
  }

  clone(): Lease {
    const copy = new Lease(this.#driftPercent)
    copy.#round = this.#round
    copy.#askedMs = this.#askedMs
    copy.#endMs = this.#endMs
    copy.#isOver = this.#isOver
    return copy
  }
}
