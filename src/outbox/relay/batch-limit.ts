import type { Candidate } from '../store/event-sql.ts'
import type { LeasedEvent } from '../store/stored-event.ts'

/** A batch takes no further event once it has reached one of these limits. */
export interface BatchLimits {
  /** The following events of a key do not count. */
  readonly batchSize: number
  /** The size of the events as JSON. Parsed events take several times as much heap. */
  readonly batchBytes: number
}

/** Least number of candidates for a batch of large events, so that relays do not all compete for the same one. */
const CANDIDATES_MIN = 8

/** The remedy for publishes that time out together. */
export const BATCH_ADVICE = 'if the destination is slow, lower the option batchSize'

export function bytesOf(events: readonly LeasedEvent[]): number {
  return events.reduce((sum, { text }) => sum + Buffer.byteLength(text), 0)
}

/** The first candidates, up to and including the one that reaches `bytesMax`. */
export function withinBytes(candidates: readonly Candidate[], bytesMax: number): readonly Candidate[] {
  let bytes = 0
  return candidates.filter((candidate) => {
    const hasRoom = bytes < bytesMax
    bytes += candidate.bytes
    return hasRoom
  })
}

/**
 * The number of candidates for the batch that follows one with these events: twice as many as would fit. MySQL and
 * SQLite read a whole event to find its size, and would otherwise read hundreds of large ones to lease a few.
 */
export function candidatesAfter(
  events: readonly LeasedEvent[],
  { batchSize, batchBytes }: BatchLimits,
): number {
  const fitting = Math.ceil((batchBytes * events.length) / Math.max(1, bytesOf(events)))
  return Math.min(batchSize, Math.max(CANDIDATES_MIN, 2 * fitting))
}
