import type { EngineCallOptions } from '../../platform/engines/index.ts'
import type { QueueEntry } from '../core/index.ts'
import type { OwnEntry } from '../session/lock-session.ts'

/** A shorter limit would replace connections that are merely slow, in ms. */
const TIMEOUT_MS_MIN = 1_000
const TIMEOUT_MS_MAX = 5_000

/** Options of a renewal. Its time limit leaves time to replace a silent connection and to renew on the next, before the lease expires. */
export function renewalLimit(ttlMs: number): EngineCallOptions {
  return {
    isRenewal: true,
    timeoutMs: Math.min(Math.max(Math.ceil(ttlMs / 3), TIMEOUT_MS_MIN), TIMEOUT_MS_MAX),
  }
}

/** Implements `renewEntries` with one call of `renew` for each queue, whose result says which of its entries exist. */
export function renewByQueue(
  entries: readonly OwnEntry[],
  renew: (queue: string, entries: readonly QueueEntry[]) => Promise<(entry: QueueEntry) => boolean>,
): readonly Promise<boolean>[] {
  const byQueue = new Map<string, QueueEntry[]>()
  for (const { queue, entry } of entries) {
    if (!byQueue.has(queue)) byQueue.set(queue, [])
    byQueue.get(queue)!.push(entry)
  }
  const replies = new Map([...byQueue].map(([queue, own]) => [queue, renew(queue, own)]))
  return entries.map(({ queue, entry }) => replies.get(queue)!.then((exists) => exists(entry)))
}
