import type { Entry, RunRecord } from '../../../src/workflow/core/index.ts'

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
] as const

export type OwnerWrite = (typeof OWNER_WRITES)[number]

/** Names the write that replaces one record by another, so that a test can show which writes its faults have hit. */
export function ownerWriteOf(before: RunRecord, after: RunRecord): OwnerWrite {
  const hasNew = (matches: (entry: Entry) => boolean): boolean =>
    after.journal.filter(matches).length > before.journal.filter(matches).length

  if (after.endedMs !== undefined) return 'finish'
  if (after.outcome?.type === 'failed' && !before.outcome) return 'outcome'
  if (hasNew(({ kind, state }) => kind === 'transaction' && state === 'completed')) return 'transaction'
  if (hasNew(({ kind, compensation }) => kind === 'transaction' && compensation === 'done'))
    return 'compensating transaction'
  if (hasNew(({ state }) => state === 'timed-out')) return 'timeout'

  const last = after.journal.at(-1)
  if (after.outcome || last?.state === 'failed' || last?.state === 'result-lost')
    return 'compensation announcement'
  if (last?.state === 'waiting') return 'suspension'
  if (!hasNew(({ state, number }) => state === 'running' && number === last?.number)) return 'renewal'
  return last?.kind === 'step' ? 'step announcement' : 'transaction announcement'
}
