import type { BulkheadOptions } from 'fenbu/governance'
import { CALL_TIMEOUT_MS } from './contract'

/**
 * A service runs as many calls as its pool has connections, and refuses a call that has waited for half of its
 * timeout. Otherwise an overloaded service would start each call too late to finish it.
 */
export function bulkheadFor({ poolSize }: { readonly poolSize: number }): BulkheadOptions {
  // A full queue must drain within `maxWaitMs`. This one does if a call takes at most 250 ms.
  return { maxConcurrent: poolSize, maxQueued: 20 * poolSize, maxWaitMs: CALL_TIMEOUT_MS / 2 }
}
