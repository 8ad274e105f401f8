import type { EntryLog } from '../common/entry-log.ts'

/**
 * A transaction id. The paper's counter restarts in each epoch; `index` is the position in the log instead, which
 * orders zxids the same way.
 */
export interface Zxid {
  readonly epoch: number
  readonly index: number
}

/** The recency of a node's history: the last leader that it synchronized with, then its last transaction. */
export interface HistorySummary {
  readonly currentEpoch: number
  readonly lastZxid: Zxid
}

/** Positive if history `a` is more recent than `b`, and 0 if they are equal. */
export function compareHistories(a: HistorySummary, b: HistorySummary): number {
  return (
    a.currentEpoch - b.currentEpoch ||
    a.lastZxid.epoch - b.lastZxid.epoch ||
    a.lastZxid.index - b.lastZxid.index
  )
}

/** Describes a history: the zxid at `commitIndex`, then the last zxid of each epoch after it. */
export function describeHistory(log: EntryLog, commitIndex: number): Zxid[] {
  const history: Zxid[] = []
  for (let index = log.lastIndex; index > commitIndex; ) {
    const epoch = log.epochAt(index)!
    history.push({ epoch, index })
    index = log.lastAtMost(index, epoch - 1)
  }
  history.push({ epoch: log.epochAt(commitIndex)!, index: commitIndex })
  return history.reverse()
}

/**
 * The last index at which `log` is known to agree with a described history. Committed transactions agree, and two logs
 * that share a zxid agree on everything before it.
 */
export function commonPrefix(log: EntryLog, history: readonly Zxid[]): number {
  for (let run = history.length - 1; run > 0; run--) {
    const { epoch, index } = history[run]!
    const shared = log.lastAtMost(index, epoch)
    if (shared > history[run - 1]!.index && log.epochAt(shared) === epoch) return shared
  }
  return history[0]!.index
}
