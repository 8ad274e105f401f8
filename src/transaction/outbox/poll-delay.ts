/** Delay of the first poll after an event was stored, in ms. */
const FIRST_POLL_MS = 20
/** Poll interval while events keep coming, in ms. Each poll costs two transactions, however few events it finds. */
const BUSY_POLL_MS = 100
const BUSY_EVENTS = 5

/**
 * The delay between the polls of a relay. Most ORMs do not report a commit, so the delay is short after an event was
 * stored, and then doubles up to `pollMs`.
 */
export class PollDelay {
  /** The delay before the next poll. */
  ms: number
  readonly #pollMs: number
  /** Events stored since the last poll. */
  #recentEvents = 0
  /** Several events came before the last poll, so the next one waits for a batch. */
  #isBusy = false

  constructor(pollMs: number) {
    this.ms = pollMs
    this.#pollMs = pollMs
  }

  /** No event was stored lately. */
  get isIdle(): boolean {
    return this.ms === this.#pollMs && this.#recentEvents === 0 && !this.#isBusy
  }

  /** Counts a stored event. True if that has shortened the delay. */
  stored(): boolean {
    this.#recentEvents++
    if (this.#isBusy || this.ms <= FIRST_POLL_MS) return false
    this.ms = FIRST_POLL_MS
    return true
  }

  polled(): void {
    this.#isBusy = this.#recentEvents >= BUSY_EVENTS
    const wantedMs = this.#isBusy ? BUSY_POLL_MS : this.#recentEvents > 0 ? FIRST_POLL_MS : 2 * this.ms
    this.ms = Math.min(wantedMs, this.#pollMs)
    this.#recentEvents = 0
  }
}
