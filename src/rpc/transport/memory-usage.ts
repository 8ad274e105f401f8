/** What connections hold for calls and streams, bytes. */
export interface MemoryUsage {
  /** Requests or results of which pieces are missing. */
  readonly unfinishedBytes: number
  /** Messages of streams that nobody has read yet, with what each frame costs. */
  readonly unreadBytes: number
  /** Requests, results and messages that wait to be written, to be compressed before, or for the credit of their stream. */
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
