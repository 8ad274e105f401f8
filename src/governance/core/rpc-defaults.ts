// These defaults of RPC are in the pure core, so that the simulation imports the values that the product uses.
import type { AdaptiveOptions } from './capacity/adaptive-concurrency.ts'

/** Timeout of an RPC call, in ms. */
export const CALL_TIMEOUT_MS_DEFAULT = 1_000

export const SERVER_ADAPTIVE_DEFAULTS: Readonly<Required<AdaptiveOptions>> = {
  initialLimit: 2_000,
  minLimit: 100,
  maxLimit: 10_000,
  tolerance: 2,
  queueSize: 8,
  sampleMs: 100,
}
