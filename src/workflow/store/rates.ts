// The permits of `perSecond`, which all workers take from one row of the workflow.
import { randomUUID } from 'node:crypto'
import { permitsAt } from '../core/index.ts'
import type { Query, WorkflowDatabase } from './database.ts'
import { byKey, RUN_SQL, runAlone } from './dialects.ts'
import { insertLimitRow, rateRowOf } from './limit-rows.ts'

interface RateRow {
  readonly stamp: string
  /** The time of the last permit. The next one follows from the rate, which a deploy may change. */
  readonly record: string
  /** The JSON of `Pace.recent`. */
  readonly recent_permits: string | null
}

/** Takes up to `wanted` permits to begin a run. `nextMs` is the time from which a further call may get one. */
export async function takePermits(
  database: WorkflowDatabase,
  name: string,
  perSecond: number,
  wanted: number,
  waitingSinceMs: number,
  signal: AbortSignal,
): Promise<{ readonly count: number; readonly nextMs: number }> {
  const key = rateRowOf(name)
  const { source, values } = byKey(database, [key])
  const text = database.onPrimary(
    `select stamp, record, recent_permits, ${database.timeColumn} from ${source}`,
  )
  const row = await database.queryWithTime<RateRow>(text, values, signal)

  const nowMs = database.clock.nowMs()
  const pace = row && { lastMs: Number(row.record), recent: JSON.parse(row.recent_permits ?? '[]') }
  const permits = permitsAt(nowMs, pace, perSecond, wanted, waitingSinceMs)
  const nextMs = Math.ceil(permits.nextMs)
  if (permits.count === 0) return { count: 0, nextMs }

  const columns = {
    due_ms: nextMs,
    stamp: randomUUID(),
    record: String(permits.lastMs),
    recent_permits: JSON.stringify(permits.recent),
  }
  const replace = (expected: string) => (query: Query) =>
    RUN_SQL[database.dialect].replace(query, database.table, { key, columns, expected })
  const isWritten = await (row
    ? runAlone(database, 'replace', replace(row.stamp), signal)
    : insertLimitRow(database, key, columns, signal))
  return isWritten ? { count: permits.count, nextMs } : { count: 0, nextMs: nowMs }
}
