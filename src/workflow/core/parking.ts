// The changes of a run for the options `perKey` and `perSecond`. The worker makes them between its claim and the execution.
import type { Place, Run, RunRecord } from './run.ts'

/** A place that a run has, or has just left. */
export type HeldPlace = Place & { readonly index: number }

export function heldPlaceOf({ place }: RunRecord): HeldPlace | undefined {
  return place?.index === undefined ? undefined : { ...place, index: place.index }
}

/** The place that must pass to a parked run in the transaction that changes `before` into `after`. */
export function placeFreedBy(before: RunRecord, after: RunRecord): HeldPlace | undefined {
  return after.place === undefined ? heldPlaceOf(before) : undefined
}

/** False if a claimed run may be executed as it is. `limit` is that of its definition. */
export function needsPlace(record: RunRecord, limit: number): boolean {
  // The column `mutex` of such a tick is in use, and admits only one run anyway.
  if (record.outcome || record.overlap === 'skip') return false
  return record.place?.limit !== limit || keptIndexOf(record, limit) === undefined
}

/** After a deploy has lowered the limit, a run keeps a place beyond it only if it has begun an operation. */
export function keptIndexOf({ place, journal, continued }: RunRecord, limit: number): number | undefined {
  const index = place?.index
  return index !== undefined && (index < limit || journal.length > 0 || continued) ? index : undefined
}

/** Undefined takes the place away. */
export function withPlace(run: Run, place: HeldPlace | undefined): Run {
  return { ...run, record: { ...run.record, place } }
}

/** Releases a claimed run until another one passes its place on. */
export function parked(run: Run, key: string, limit: number): Run {
  const record = { ...run.record, place: { key, limit }, isThrottled: undefined, problem: undefined }
  return { ...run, owner: undefined, dueMs: record.startedMs, record }
}

/** Gives a parked run a place. It queues behind the due runs, so that a key with a backlog does not delay the others. */
export function unparked(run: Run, index: number, nowMs: number): Run {
  const { place } = run.record
  return { ...withPlace(run, place && { ...place, index }), dueMs: nowMs }
}

/** False if the function has not run yet. A plain job stores nothing before its end, so after a crash or a defect it begins again. */
export function hasBegun({ journal, continued, outcome }: RunRecord): boolean {
  return journal.length > 0 || continued !== undefined || outcome !== undefined
}

/** Releases a run to the queue from which workers claim only as many runs as `perSecond` permits. */
export function throttled(run: Run, nowMs: number): Run {
  const record: RunRecord = { ...run.record, isThrottled: true }
  return { ...run, owner: undefined, dueMs: nowMs, record }
}

/** The run as its execution sees it, after a claim from that queue. The owner's first write stores this. */
export function unthrottled(run: Run): Run {
  return run.record.isThrottled ? { ...run, record: { ...run.record, isThrottled: undefined } } : run
}
