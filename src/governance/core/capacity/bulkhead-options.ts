import { Fields } from '../fields.ts'

/** Options of a bulkhead, a fixed limit of concurrent calls. */
export interface BulkheadOptions {
  /** Limit of calls in flight. */
  readonly maxConcurrent: number
  /** Limit of calls that wait for a permit; further ones are rejected. Default 0. */
  readonly maxQueued?: number
  /** Longest wait for a permit, in ms. Default 1,000. Too large: calls run after their result is no longer needed. */
  readonly maxWaitMs?: number
}

export type ResolvedBulkheadOptions = Readonly<Required<BulkheadOptions>>

export const BULKHEAD_DEFAULTS = { maxQueued: 0, maxWaitMs: 1_000 } as const
const CALLS_MAX = 10_000_000

/** A `maxConcurrent` of 0 is allowed here; it refuses everything. */
export function resolveBulkheadOptions(path: string, input: unknown): ResolvedBulkheadOptions {
  const fields = new Fields(path, input, ['maxConcurrent', 'maxQueued', 'maxWaitMs'])
  const options = {
    maxConcurrent: fields.wholeNumber('maxConcurrent', undefined, 0, CALLS_MAX),
    maxQueued: fields.wholeNumber('maxQueued', BULKHEAD_DEFAULTS.maxQueued, 0, CALLS_MAX),
    maxWaitMs: fields.durationMs('maxWaitMs', BULKHEAD_DEFAULTS.maxWaitMs),
  }
  if (fields.has('maxWaitMs') && options.maxQueued === 0)
    throw fields.contradiction('maxWaitMs without maxQueued has no effect; give both')
  if (options.maxConcurrent === 0 && options.maxQueued > 0)
    throw fields.contradiction('maxConcurrent is 0 and maxQueued is not: queued calls would never run')
  return options
}
