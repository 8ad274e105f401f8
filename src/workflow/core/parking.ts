// The rules of the options `perKey` and `perSecond`. A worker admits the runs of such a definition before it claims them.
import { firstDueMsOf, NOT_WAITING, type Place, type Run, type RunRecord } from './run.ts'

/** The limits of a definition. */
export interface Limits {
  readonly perKey?: { readonly limit: number } | undefined
  readonly perSecond?: number | undefined
}

/** The limit that a run must pass next, unless it has just been claimed with a permit. Undefined if it may be executed. */
export function nextLimitOf(
  record: RunRecord,
  { perKey, perSecond }: Limits,
): 'perKey' | 'perSecond' | undefined {
  if (record.outcome) return undefined

  // The column `mutex` of such a tick is in use, and admits only one run anyway.
  if (perKey && !record.place && record.overlap !== 'skip') return 'perKey'
  return perSecond !== undefined && !hasBegun(record) ? 'perSecond' : undefined
}

/** False if the function has not run yet. A plain job stores nothing before its end, so after a crash or a defect it begins again. */
export function hasBegun({ journal, continued, outcome }: RunRecord): boolean {
  return journal.length > 0 || continued !== undefined || outcome !== undefined
}

/**
 * The places that a key can give, in ascending order. `taken` may include some beyond a limit that a deploy has lowered, and
 * those count too.
 */
export function freePlaces(taken: readonly number[], limit: number): readonly number[] {
  const used = new Set(taken)
  const free: number[] = []
  for (let index = 0; taken.length + free.length < limit; index++) if (!used.has(index)) free.push(index)
  return free
}

/** Gives a parked run a place. With its new `seq` it queues behind the admitted runs, so a key with a backlog delays no other. */
export function placed(run: Run, place: Omit<Place, 'seq'>, limits: Limits, seq: number, nowMs: number): Run {
  const record = { ...run.record, place: { ...place, seq: run.seq } }
  const due = { ...run, ...NOT_WAITING, dueMs: nowMs, record }
  if (hasBegun(record)) return due
  return { ...due, seq, waitsFor: limits.perSecond === undefined ? 'worker' : 'perSecond' }
}

/** True if a deploy has changed the key of a waiting run, or has taken its place away. */
export function isMisplaced(run: Run, key: string | undefined, limit: number): boolean {
  const { place } = run.record
  if (run.waitsFor === 'perKey') return run.key !== key
  return place === undefined || place.key !== key || place.index >= limit
}

/** Releases a run so that it is admitted again, in the position of its start. */
export function readmitted(run: Run, record: RunRecord, nowMs: number): Run {
  const seq = run.record.place?.seq ?? run.seq ?? firstDueMsOf(record) * 1_000
  return { ...run, ...NOT_WAITING, seq, owner: undefined, dueMs: nowMs, record }
}
