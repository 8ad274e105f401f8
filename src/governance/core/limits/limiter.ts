/**
 * A limiter's decision as one number, to avoid allocation. 0: admitted. Positive: admitted after this delay in ms.
 * Negative: rejected, with the negated retry-after in ms (−∞: it can never be admitted).
 */
export type Admission = number

export interface Limiter {
  /** Takes all `permits` (default 1) or none. A call that would wait for all its remaining `leftMs` is rejected. */
  take(nowMs: number, permits?: number, leftMs?: number): Admission
  /** Returns the slot of a call that was admitted with a delay and will not start. */
  release?(startMs: number, permits: number): void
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
