// The permits of `perSecond`. Each such workflow has one row without a name, whose id is the workflow's name. Its state belongs to
// no run, so no list, report or sweep reads it.
import { randomUUID } from 'node:crypto'
import { OVERDUE_MS, permitsAt, type Run } from '../core/index.ts'
import type { WorkflowDatabase } from './database.ts'
import { byKey, RUN_SQL, runAlone } from './dialects.ts'
import { insertOfRows, THROTTLED } from './table.ts'

interface RateRow {
  readonly stamp: string
  /** The time of the last permit. The next one follows from the rate, which a deploy may change. */
  readonly record: string
  readonly due_ms: unknown
}

const RATE_FORMAT = 1

/** Takes up to `wanted` permits to begin a run. `nextMs` is the time from which a further call may get one. */
export async function takePermits(
  database: WorkflowDatabase,
  name: string,
  perSecond: number,
  wanted: number,
  signal: AbortSignal,
): Promise<{ readonly count: number; readonly nextMs: number }> {
  const { table, clock } = database
  const sql = RUN_SQL[database.dialect]
  const key = { name: '', id: name }
  const row = await readRate(database, name, signal)

  const nowMs = clock.nowMs()
  const permits = permitsAt(nowMs, row && Number(row.record), perSecond, wanted)
  const nextMs = Math.ceil(permits.nextMs)
  if (permits.count === 0) return { count: 0, nextMs }

  const columns = { due_ms: nextMs, stamp: randomUUID(), record: String(permits.lastMs) }
  const added = { ...key, version: 0, format: RATE_FORMAT, state: 'rate', takeovers: 0, ...columns }
  const isWritten = await (row
    ? runAlone(
        database,
        'replace',
        (query) => sql.replace(query, table, { key, columns, expected: row.stamp }),
        signal,
      )
    : sql.insert(
        (text, values = []) => database.query(text, values, signal),
        ...insertOfRows(table, [added]),
      ))
  return isWritten ? { count: permits.count, nextMs } : { count: 0, nextMs: nowMs }
}

/** The versions with throttled runs that no worker has claimed for a minute, although their rate permits it. */
export async function findUnattended(
  database: WorkflowDatabase,
  signal: AbortSignal,
): Promise<readonly Pick<Run, 'name' | 'version'>[]> {
  // This takes one lookup in the index for each such queue. No other value of the column sorts after them.
  const text = `select name, version, queue, due_ms from ${database.table} where queue > $1 order by queue, due_ms limit 1`
  type First = { name: string; version: unknown; queue: string; due_ms: unknown }

  const unattended: Pick<Run, 'name' | 'version'>[] = []
  for (let after = THROTTLED; ; ) {
    const [first] = await database.queryRange<First>(text, [after], signal)
    if (!first?.queue.startsWith(THROTTLED)) return unattended
    after = first.queue

    const rate = await readRate(database, first.name, signal)
    const permittedMs = Math.max(Number(first.due_ms), Number(rate?.due_ms ?? 0))
    if (permittedMs < database.clock.nowMs() - OVERDUE_MS)
      unattended.push({ name: first.name, version: Number(first.version) })
  }
}

function readRate(
  database: WorkflowDatabase,
  name: string,
  signal: AbortSignal,
): Promise<RateRow | undefined> {
  const { source, values } = byKey(database, [{ name: '', id: name }])
  const text = database.onPrimary(`select stamp, record, due_ms, ${database.timeColumn} from ${source}`)
  return database.queryWithTime<RateRow>(text, values, signal)
}
