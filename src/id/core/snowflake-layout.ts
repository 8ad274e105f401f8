import { assert, checkKnownOptions, invalidOption, wholeNumberOption } from '../../platform/base/index.ts'
import type { Uint64 } from './uint64.ts'

/**
 * Bit layout of a snowflake id, from the highest bit: time since `epochMs` in steps of `unitMs`, worker id, sequence
 * number. The total is at most 63 bits, so that ids fit a signed BIGINT.
 */
export interface SnowflakeLayout {
  /** Bits of the time. Default 41: 69 years of milliseconds. */
  readonly timeBits: number
  /** Bits of the worker id. Default 10: 1024 workers. */
  readonly workerBits: number
  /** Bits of the sequence number within a time step. Default 12: 4096 ids per millisecond. */
  readonly sequenceBits: number
  /** Length of a step, ms. Default 1. */
  readonly unitMs: number
  /** Start of time, in ms since 1970. Default 2025-01-01 UTC. Never change it: ids would repeat. */
  readonly epochMs: number
}

export const SNOWFLAKE_LAYOUT: SnowflakeLayout = {
  timeBits: 41,
  workerBits: 10,
  sequenceBits: 12,
  unitMs: 1,
  epochMs: 1_735_689_600_000,
}

/** Layout of 53 bits, which fits a JavaScript number: 64 workers with 64 ids per millisecond each, for 69 years. */
export const NUMBER_LAYOUT: SnowflakeLayout = { ...SNOWFLAKE_LAYOUT, workerBits: 6, sequenceBits: 6 }

/** Bits that a JavaScript number holds exactly. */
export const NUMBER_BITS = 53

export function resolveLayout(given: Partial<SnowflakeLayout> = {}): SnowflakeLayout {
  const where = 'ids: layout'
  const d = SNOWFLAKE_LAYOUT
  checkKnownOptions(where, given, Object.keys(d))
  const layout = {
    timeBits: wholeNumberOption(where, 'timeBits', given.timeBits, d.timeBits, 20, 50),
    workerBits: wholeNumberOption(where, 'workerBits', given.workerBits, d.workerBits, 0, 22),
    sequenceBits: wholeNumberOption(where, 'sequenceBits', given.sequenceBits, d.sequenceBits, 1, 22),
    unitMs: wholeNumberOption(where, 'unitMs', given.unitMs, d.unitMs, 1, 60_000),
    epochMs: wholeNumberOption(where, 'epochMs', given.epochMs, d.epochMs, 0),
  }
  // Keeps the worker id and the sequence within the low word.
  if (layout.workerBits + layout.sequenceBits > 31)
    throw invalidOption(where, 'workerBits + sequenceBits', bitsBelow(layout), 'at most 31')
  if (bitsOf(layout) > 63)
    throw invalidOption(where, 'timeBits + workerBits + sequenceBits', bitsOf(layout), 'at most 63')
  return layout
}

export function bitsOf(layout: SnowflakeLayout): number {
  return layout.timeBits + bitsBelow(layout)
}

/** Bits below the time: worker id and sequence. */
function bitsBelow({ workerBits, sequenceBits }: SnowflakeLayout): number {
  return workerBits + sequenceBits
}

/** The fields of a snowflake id. */
export interface SnowflakeParts {
  /** Wall clock, ms since 1970; the beginning of its step. */
  readonly timeMs: number
  readonly worker: number
  readonly sequence: number
}

export function splitSnowflake({ high, low }: Readonly<Uint64>, layout: SnowflakeLayout): SnowflakeParts {
  const below = bitsBelow(layout)
  const step = high * 2 ** (32 - below) + Math.floor(low / 2 ** below)
  const rest = low % 2 ** below
  return {
    timeMs: layout.epochMs + step * layout.unitMs,
    worker: Math.floor(rest / 2 ** layout.sequenceBits),
    sequence: rest % 2 ** layout.sequenceBits,
  }
}

/** Writes the id with this time step and worker id, and sequence 0, into `id`. */
export function joinStep(step: number, worker: number, layout: SnowflakeLayout, id: Uint64): void {
  assert(step >= 0 && worker < 2 ** layout.workerBits, 'a snowflake has room for what is put into it')
  const below = bitsBelow(layout)
  const timesInWord = 2 ** (32 - below)
  id.high = Math.floor(step / timesInWord)
  id.low = (step % timesInWord) * 2 ** below + worker * 2 ** layout.sequenceBits
}
