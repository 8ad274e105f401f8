/**
 * A limiter's decision as one number, to avoid allocation. 0: admitted. Positive: admitted after this delay in ms.
 * Negative: rejected, with the negated retry-after in ms (−∞: it can never be admitted).
 */
export type Admission = number

export interface Limiter {
  /** Takes all `permits` (default 1) or none. Taken permits are never returned. */
  take(nowMs: number, permits?: number): Admission
  /** True if the limiter is in its initial state, so that it can be evicted. */
  rested(nowMs: number): boolean
}

/** Retry-after of a rejection, in whole ms; at least 1. */
export function retryAfterMsOf(admission: Admission): number {
  return Math.max(1, Math.ceil(-admission))
}

export function refusal(waitMs: number): Admission {
  return -Math.max(1, Math.ceil(waitMs))
}
