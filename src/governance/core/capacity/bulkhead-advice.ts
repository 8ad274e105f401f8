import type { ResolvedBulkheadOptions } from './bulkhead-options.ts'

/** Says which options of a bulkhead to lower when most of its calls time out. */
export function bulkheadAdvice({ maxConcurrent, maxQueued, maxWaitMs }: ResolvedBulkheadOptions): string {
  const sentences: string[] = []
  if (maxQueued > 0) {
    sentences.push(
      `If they wait for a permit, lower bulkhead.maxWaitMs (now ${maxWaitMs}) and bulkhead.maxQueued (now ${maxQueued}), so that an admitted call has time to finish.`,
    )
  }
  if (maxConcurrent > 1) {
    sentences.push(
      `If they wait behind the bulkhead, as for a connection pool, lower bulkhead.maxConcurrent (now ${maxConcurrent}).`,
    )
  }
  return sentences.join(' ') || 'The bulkhead already admits only one call at a time.'
}
