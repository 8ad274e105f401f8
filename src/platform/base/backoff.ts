/**
 * Exponential backoff with jitter, in ms: `initialMs` doubled `doublings` times and capped at `maxMs`, then reduced by up to
 * half, so that clients that failed together do not retry together. `jitter` is a random number in [0, 1); 0 gives the full delay.
 */
export function backoffMs(initialMs: number, maxMs: number, doublings: number, jitter = 0): number {
  // The exponent is capped because 0 * 2 ** 1024 is NaN.
  return Math.min(maxMs, initialMs * 2 ** Math.min(doublings, 64)) * (1 - jitter / 2)
}
