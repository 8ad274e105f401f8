/** Number of rounds after which a new member counts as too slow. */
const ROUNDS_MAX = 10

/**
 * Decides when new members have caught up enough to become voters (Raft thesis §4.2.1). Each round replicates the log
 * up to where it ended when the round began. Once a round takes less than an election timeout, the remainder cannot
 * stall the group for longer than that.
 */
export class CatchUp {
  readonly #roundMsMax: number
  #goalIndex: number
  #sinceMs: number
  #rounds = 0
  #isDone = false

  constructor(lastIndex: number, nowMs: number, roundMsMax: number) {
    this.#goalIndex = lastIndex
    this.#sinceMs = nowMs
    this.#roundMsMax = roundMsMax
  }

  get isDone(): boolean {
    return this.#isDone
  }

  get isTooSlow(): boolean {
    return !this.#isDone && this.#rounds >= ROUNDS_MAX
  }

  /** `matchIndex` is that of the slowest new member. */
  advance(matchIndex: number, lastIndex: number, nowMs: number): void {
    if (this.#isDone || matchIndex < this.#goalIndex) return
    this.#isDone = nowMs - this.#sinceMs < this.#roundMsMax
    this.#rounds++
    this.#goalIndex = lastIndex
    this.#sinceMs = nowMs
  }

  clone(): CatchUp {
    const copy = new CatchUp(this.#goalIndex, this.#sinceMs, this.#roundMsMax)
    copy.#rounds = this.#rounds
    copy.#isDone = this.#isDone
    return copy
  }
}
