import type { Instant } from '../replicated-log.ts'

/**
 * A node's view of time. `monotonicMs` is the clock itself; `awakeMs` drives timeouts. A paused or overloaded process
 * could not receive messages, so a gap between two inputs adds at most `gapMsMax` to `awakeMs`. It does add that much,
 * so that elections still happen on a machine that is always late.
 */
export class AwakeClock {
  readonly #gapMsMax: number
  #monotonicMs = Number.NEGATIVE_INFINITY
  #awakeMs = 0
  #wallMs = 0

  constructor(gapMsMax: number) {
    this.#gapMsMax = gapMsMax
  }

  get monotonicMs(): number {
    return this.#monotonicMs
  }

  get awakeMs(): number {
    return this.#awakeMs
  }

  get wallMs(): number {
    return this.#wallMs
  }

  advance(now: Instant): void {
    const passedMs = now.monotonicMs - this.#monotonicMs
    this.#wallMs = now.wallMs
    // An input that waited in a queue may be older than the last.
    if (!(passedMs > 0)) return
    if (passedMs !== Number.POSITIVE_INFINITY) this.#awakeMs += Math.min(passedMs, this.#gapMsMax)
    this.#monotonicMs = now.monotonicMs
  }

  clone(): AwakeClock {
    const copy = new AwakeClock(this.#gapMsMax)
    copy.#monotonicMs = this.#monotonicMs
    copy.#awakeMs = this.#awakeMs
    copy.#wallMs = this.#wallMs
    return copy
  }
}
