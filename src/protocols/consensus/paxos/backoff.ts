/** Maximum number of times that the backoff doubles. */
const DOUBLINGS_MAX = 6

/**
 * Backoff of a proposer after `failures` rejections: random, up to `longestMs` doubled for each rejection. The jitter
 * is a hash of the seed and the round, so dueling proposers drift apart while the core stays deterministic.
 */
export function backOffMs(seed: number, round: number, failures: number, longestMs: number): number {
  let hash = Math.imul(seed ^ Math.imul(round, 0x9e3779b1), 0x85ebca6b)
  hash = Math.imul(hash ^ (hash >>> 13), 0xc2b2ae35)
  const share = ((hash ^ (hash >>> 16)) >>> 0) / 2 ** 32
  return Math.floor(share * longestMs * 2 ** Math.min(failures, DOUBLINGS_MAX))
}
