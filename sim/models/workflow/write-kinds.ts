import { type Entry, pendingChildren, type RunRecord } from '../../../src/workflow/core/index.ts'

/** The writes of a run's owner. An announcement precedes the effect that it names. */
export const OWNER_WRITES = [
  'step announcement',
  'transaction announcement',
  'transaction',
  'renewal',
  'suspension',
  'timeout',
  'outcome',
  'compensation announcement',
  'compensating transaction',
  'finish',
  'progress',
  'continuation',
  'start of children',
  'wait for a child',
  'outcomes of children',
  'waking finish',
] as const

export type OwnerWrite = (typeof OWNER_WRITES)[number]

/** Names a parent's write to its child. Undefined for a write of the owner, which alone raises the revision. */
export function parentWriteOf(
  before: RunRecord,
  after: RunRecord,
): 'mark of a child' | 'cancellation of a child' | undefined {
  if (after.revision !== before.revision) return undefined
  return after.outcome && !before.outcome ? 'cancellation of a child' : 'mark of a child'
}

/** Names the write that replaces one record by another, so that a test can show which writes its faults have hit. */
export function ownerWriteOf(before: RunRecord, after: RunRecord): OwnerWrite {
  const hasNew = (matches: (entry: Entry) => boolean): boolean =>
    after.journal.filter(matches).length > before.journal.filter(matches).length

  if (after.endedMs !== undefined) return after.parent?.isWaiting ? 'waking finish' : 'finish'
  if (after.uid !== before.uid) return 'continuation'
  if (hasNew(({ children }) => Boolean(children?.count))) return 'start of children'
  if (hasNew(({ children, endedMs }) => Boolean(children?.count) && endedMs !== undefined))
    return 'outcomes of children'
  if (pendingChildren(after)) return 'wait for a child'
  if (after.outcome?.type === 'failed' && !before.outcome) return 'outcome'
  if (hasNew(({ kind, state }) => kind === 'transaction' && state === 'completed')) return 'transaction'
  if (hasNew(({ kind, compensation }) => kind === 'transaction' && compensation === 'done'))
    return 'compensating transaction'
  if (hasNew(({ state }) => state === 'timed-out')) return 'timeout'

  const last = after.journal.at(-1)
  if (after.outcome || last?.state === 'failed' || last?.state === 'result-lost')
    return 'compensation announcement'
  if (last?.state === 'waiting') return 'suspension'
  if (!hasNew(({ state, number }) => state === 'running' && number === last?.number))
    return last?.progress === before.journal.at(-1)?.progress ? 'renewal' : 'progress'
  return last?.kind === 'step' ? 'step announcement' : 'transaction announcement'
}
