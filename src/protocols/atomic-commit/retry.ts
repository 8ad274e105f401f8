/** The schedule for resending an unanswered message. */
export interface Retry {
  readonly atMs: number
  /** The current backoff, in ms. */
  readonly afterMs: number
}

/** Maximum backoff, in ms. It bounds the time to reach a node that returns after a long outage. */
const BACKOFF_MS_MAX = 30_000

/** A retry that is due at the next tick. */
export function retryNow(afterMs: number): Retry {
  return { atMs: Number.NEGATIVE_INFINITY, afterMs }
}

export function retryAfter(nowMs: number, afterMs: number): Retry {
  return { atMs: nowMs + afterMs, afterMs }
}

/** Time until `atMs`, for fingerprints; 0 for everything overdue. */
export function msUntil(atMs: number, nowMs: number): number {
  return Math.max(0, atMs - nowMs)
}

/** The next retry, with twice the backoff. */
export function retryWithBackoff(nowMs: number, { afterMs }: Retry): Retry {
  return retryAfter(nowMs, Math.min(2 * afterMs, Math.max(afterMs, BACKOFF_MS_MAX)))
}
