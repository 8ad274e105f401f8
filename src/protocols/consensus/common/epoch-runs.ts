import { assert } from '../../../platform/base/index.ts'

/**
 * The epoch of every entry, run-length encoded with one run per leader. Logs can thus be compared without
 * having their entries in memory. The base is the last compacted entry; earlier ones are committed and discarded.
 *
 * Invariants:
 * - there is at least one run, and epochs increase from run to run;
 * - the base never decreases.
 */
export class EpochRuns {
  /** First index of each run; `#starts[0]` is the base. */
  #starts: number[]
  #epochs: number[]

  constructor(baseIndex: number, baseEpoch: number) {
    this.#starts = [baseIndex]
    this.#epochs = [baseEpoch]
  }

  get baseIndex(): number {
    return this.#starts[0]!
  }

  get lastEpoch(): number {
    return this.#epochs.at(-1)!
  }

  /** Undefined before the base. The caller checks the end of the log. */
  epochAt(index: number): number | undefined {
    for (let run = this.#starts.length - 1; run >= 0; run--)
      if (this.#starts[run]! <= index) return this.#epochs[run]
    return undefined
  }

  add(index: number, epoch: number): void {
    if (epoch === this.lastEpoch) return
    assert(epoch > this.lastEpoch, `epoch ${epoch} of entry ${index} follows ${this.lastEpoch}`)
    this.#starts.push(index)
    this.#epochs.push(epoch)
  }

  truncateAfter(index: number): void {
    assert(index >= this.baseIndex, `entry ${index} is not in the log any more`)
    while (this.#starts.at(-1)! > index) {
      this.#starts.pop()
      this.#epochs.pop()
    }
  }

  /** Advances the base after compaction. */
  free(upTo: number): void {
    assert(upTo >= this.baseIndex, 'the base does not decrease')
    while (this.#starts.length > 1 && this.#starts[1]! <= upTo) {
      this.#starts.shift()
      this.#epochs.shift()
    }
    this.#starts[0] = upTo
  }

  /**
   * The last entry up to `index` whose epoch is at most `epoch`: the highest possible match with a log that has `epoch`
   * at `index` (fast log backtracking, Raft thesis §3.5). Returns the index before the base if that entry is compacted.
   */
  lastAtMost(index: number, epoch: number): number {
    let at = index
    for (let run = this.#starts.length - 1; run >= 0; run--) {
      const start = this.#starts[run]!
      if (start > at) continue
      if (this.#epochs[run]! <= epoch) return at
      at = start - 1
    }
    return Math.min(at, this.baseIndex - 1)
  }

  clone(): EpochRuns {
    const copy = new EpochRuns(0, 0)
    copy.#starts = this.#starts.slice()
    copy.#epochs = this.#epochs.slice()
    return copy
  }

  fingerprint(): string {
    return `${this.#starts}:${this.#epochs}`
  }
}
