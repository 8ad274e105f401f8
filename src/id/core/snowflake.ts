import { assert } from '../../platform/base/index.ts'
import { idError } from './errors.ts'
import { joinStep, type SnowflakeLayout } from './snowflake-layout.ts'
import type { Uint64 } from './uint64.ts'

export const SNOWFLAKE_DEFAULTS = {
  reserveMs: 1_800_000,
  aheadMsMax: 1_000,
  newWorkerWhenBehind: false,
} as const

/**
 * A worker id and the wall-clock range [fromMs, untilMs) that is reserved for it. The allocator persists the range
 * before it is used, and reassigns the worker id only for later times.
 */
export interface WorkerTime {
  readonly worker: number
  readonly fromMs: number
  readonly untilMs: number
}

/**
 * Generates increasing, unique snowflake ids from a logical time. That time follows the clock, never goes back, and
 * runs up to `aheadMsMax` ahead when a step's sequence is exhausted. No id lies outside the reserved range, so a clock
 * rollback, a restart or a process pause cannot cause a duplicate.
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
  /** Unused steps lie strictly between `#step` and `#endStep`. */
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

  /** Remaining reserved time, in ms. */
  leftMs(nowMs: number): number {
    const clock = Math.max(this.#step + 1, this.#stepOf(nowMs))
    return Math.max(0, (this.#endStep - clock) * this.#layout.unitMs)
  }

  /** Time before which all issued ids lie. The reservation can be released from here on. */
  get usedUntilMs(): number {
    return this.#layout.epochMs + (this.#step + 1) * this.#layout.unitMs
  }

  /** Extends the reservation of the current worker id. */
  extend(untilMs: number): void {
    this.#endStep = Math.max(this.#endStep, this.#stepOf(untilMs))
  }

  /**
   * Switches to another worker id, or to a later range of the same one. With `grows` the next id is higher than the
   * last; with `follows the clock` it uses the rolled-back clock and may be lower.
   */
  change(time: WorkerTime, next: 'grows' | 'follows the clock'): void {
    const before = this.#firstWholeStep(time.fromMs) - 1
    assert(time.worker !== this.#worker || before >= this.#step, 'no time is given to two workers')
    this.#worker = time.worker
    this.#step = next === 'grows' ? Math.max(before, this.#step) : before
    this.#endStep = this.#stepOf(time.untilMs)
    this.#sequence = this.#lastSequence
  }

  /** Generates the next id into `high` and `low`. If it throws `ID_…`, no id was issued. */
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
        `the current time does not fit the layout: step ${clock} of 2^${this.#layout.timeBits}`,
      )
    if (step - clock > this.#aheadSteps) throw this.#behind(clock)
    if (step >= this.#endStep)
      throw idError(
        'ID_RESERVATION_OVER',
        `worker ${this.#worker} has used up its reserved time; ids resume once the reservation is extended`,
      )
    joinStep(step, this.#worker, this.#layout, this.#first)
    this.#step = step
    // Varies the first sequence number. At low rates all ids would otherwise fall into one shard of `id % shards`.
    this.#sequence = step % this.#firstSequences
  }

  #behind(clock: number): Error {
    const waitMs = (this.#step + 1 - this.#aheadSteps - clock) * this.#layout.unitMs
    return idError(
      'ID_CLOCK_BEHIND',
      `the clock is behind the newest id of worker ${this.#worker}; ids resume in ${Math.max(1, waitMs)} ms`,
    )
  }

  #stepOf(ms: number): number {
    return Math.floor((ms - this.#layout.epochMs) / this.#layout.unitMs)
  }

  /** The first step that lies entirely within the reservation. */
  #firstWholeStep(fromMs: number): number {
    return Math.max(0, Math.ceil((fromMs - this.#layout.epochMs) / this.#layout.unitMs))
  }
}
