/** Memory that connections hold for calls and streams, in bytes. */
export interface MemoryUsage {
  /** Requests or results that are not yet complete. */
  readonly unfinishedBytes: number
  /** Unread stream messages, including the overhead per frame. */
  readonly unreadBytes: number
  /** Requests, results and stream messages that wait for writing, compression or credit. */
  readonly queuedBytes: number
}

export const NO_USAGE: MemoryUsage = { unfinishedBytes: 0, unreadBytes: 0, queuedBytes: 0 }

export function totalUsage(loads: Iterable<MemoryUsage>): MemoryUsage {
  let total = NO_USAGE
  for (const load of loads)
    total = {
      unfinishedBytes: total.unfinishedBytes + load.unfinishedBytes,
      unreadBytes: total.unreadBytes + load.unreadBytes,
      queuedBytes: total.queuedBytes + load.queuedBytes,
    }
  return total
}
