import { assert } from '../../base/index.ts'
import { idError } from './errors.ts'
import { joinStep, type SnowflakeLayout } from './snowflake-layout.ts'
import type { Uint64 } from './uint64.ts'

/**
 * A worker number and the time for which it is nobody else's: [fromMs, untilMs) of the wall clock. Whoever gives out
 * numbers has this on disk before anybody sees it, and gives the number again only for a time that begins later.
 */
export interface WorkerTime {
  readonly worker: number
  readonly fromMs: number
  readonly untilMs: number
}

/**
 * Makes ids that grow with time and never repeat. It has a time of its own, which follows the clock, never goes back,
 * and runs ahead where more ids are wanted than a step has, by `aheadMsMax` at most. Since no id is made outside of the
 * time that was reserved before, a clock that is set back, a restart or a process that wakes up late repeats none.
 */
export class Snowflake implements Readonly<Uint64> {
  /** The words of the newest id. */
  high = 0
  low = 0
  readonly #layout: SnowflakeLayout
  readonly #aheadSteps: number
  readonly #lastSequence: number
  readonly #firstSequences: number
  readonly #first: Uint64 = { high: 0, low: 0 }
  #worker: number
  /** Steps that may be used: from #step, exclusively, to #endStep, exclusively. */
  #step: number
  #endStep: number
  #sequence: number

  constructor(layout: SnowflakeLayout, time: WorkerTime, aheadMsMax: number) {
    this.#layout = layout
    this.#aheadSteps = Math.ceil(aheadMsMax / layout.unitMs)
    this.#lastSequence = 2 ** layout.sequenceBits - 1
    this.#firstSequences = Math.min(64, 2 ** (layout.sequenceBits - 1))
    this.#sequence = this.#lastSequence
    this.#worker = time.worker
    this.#step = this.#firstWholeStep(time.fromMs) - 1
    this.#endStep = this.#stepOf(time.untilMs)
  }

  get worker(): number {
    return this.#worker
  }

  /** For how long it can go on if nobody extends its time, ms. */
  leftMs(nowMs: number): number {
    const clock = Math.max(this.#step + 1, this.#stepOf(nowMs))
    return Math.max(0, (this.#endStep - clock) * this.#layout.unitMs)
  }

  /** Ids are before this moment: the number may be given to others from here on. */
  get usedUntilMs(): number {
    return this.#layout.epochMs + (this.#step + 1) * this.#layout.unitMs
  }

  /** More time for the same number. */
  extend(untilMs: number): void {
    this.#endStep = Math.max(this.#endStep, this.#stepOf(untilMs))
  }

  /**
   * Goes on with another number, or with a later time of the same one. The next id `grows` as always; or it `follows the
   * clock`, which was set back, and may be lower than the last one.
   */
  change(time: WorkerTime, next: 'grows' | 'follows the clock'): void {
    const before = this.#firstWholeStep(time.fromMs) - 1
    assert(time.worker !== this.#worker || before >= this.#step, 'no time is given to two workers')
    this.#worker = time.worker
    this.#step = next === 'grows' ? Math.max(before, this.#step) : before
    this.#endStep = this.#stepOf(time.untilMs)
    this.#sequence = this.#lastSequence
  }

  /** Makes the next id; `high` and `low` are its words then. Fails with `ID_…`, and has given none. */
  advance(nowMs: number): void {
    const clock = this.#stepOf(nowMs)
    if (clock <= this.#step && this.#sequence < this.#lastSequence) {
      if (this.#step - clock > this.#aheadSteps) throw this.#behind(clock)
      this.#sequence++
    } else this.#begin(Math.max(clock, this.#step + 1), clock)
    this.high = this.#first.high
    this.low = this.#first.low + this.#sequence
  }

  #begin(step: number, clock: number): void {
    if (step >= 2 ** this.#layout.timeBits || clock < 0)
      throw idError(
        'ID_TIME_FULL',
        `no id of this layout has the time of the clock: step ${clock} of 2^${this.#layout.timeBits}`,
      )
    if (step - clock > this.#aheadSteps) throw this.#behind(clock)
    if (step >= this.#endStep)
      throw idError(
        'ID_RESERVATION_OVER',
        `worker ${this.#worker} has no time left that it reserved; ids go on when it could be extended`,
      )
    joinStep(step, this.#worker, this.#layout, this.#first)
    this.#step = step
    // Where few ids are made, all would end in 0 otherwise, and fall into one shard of `id % shards`.
    this.#sequence = step % this.#firstSequences
  }

  #behind(clock: number): Error {
    const waitMs = (this.#step + 1 - this.#aheadSteps - clock) * this.#layout.unitMs
    return idError(
      'ID_CLOCK_BEHIND',
      `the clock is behind the newest id of worker ${this.#worker}; there are ids again in ${Math.max(1, waitMs)} ms`,
    )
  }

  #stepOf(ms: number): number {
    return Math.floor((ms - this.#layout.epochMs) / this.#layout.unitMs)
  }

  /** A step that belongs to this worker whole. */
  #firstWholeStep(fromMs: number): number {
    return Math.max(0, Math.ceil((fromMs - this.#layout.epochMs) / this.#layout.unitMs))
  }
}
