// Reads the latest ticks of a schedule. The id of a tick is its UTC instant, so the primary key orders the ticks.
import { isFenbuError } from '../../platform/base/index.ts'
import { hasFailedUnexpectedly, type Run } from '../core/index.ts'
import type { WorkflowDatabase } from './database.ts'
import { rowsWithKeys } from './listing.ts'
import { runOf } from './table.ts'

/** Sorts after every tick, and before an id such as `manual` that `start` has stored under the same name. */
const LAST_ID = '2999'
/** Numbers of ticks that are searched for the last success. The first is enough for a healthy schedule. */
const SEARCHED = [4, 1_000]
/** Number of ticks that are searched for one that was not triggered. */
const TRIGGERED_MAX = 1_000
/** Number of skipped ticks in a row that are reported. */
export const SKIPPED_TICKS = 3
const TICK_ID = /^\d{4}-\d\d-\d\dT.*Z$/

interface TickRow {
  readonly id: string
  readonly state: string
  readonly outcome: string | null
}

export interface ScheduleHealth {
  /** The latest tick that has run to its end, if it has failed unexpectedly. A skipped or unfinished one does not hide it. */
  readonly failed: Run | undefined
  readonly lastSuccessMs: number | undefined
}

/** Undefined if the name has no runs, or is that of an ordinary workflow. */
export async function latestTickOf(
  database: WorkflowDatabase,
  name: string,
  signal: AbortSignal,
): Promise<Run | undefined> {
  const [latest] = await latestRows(database, name, 1, signal)
  return latest && readTick(database, name, latest.id, signal)
}

/** The latest tick that a scheduler has started or skipped, unlike one that was triggered. It is looked for among the last `searched`. */
export async function latestRegularTickOf(
  database: WorkflowDatabase,
  name: string,
  signal: AbortSignal,
  searched: number = TRIGGERED_MAX,
): Promise<Run | undefined> {
  // An expression gives whole seconds.
  const rows = (await latestRows(database, name, searched, signal)).filter(({ id }) => id.endsWith('.000Z'))
  for (const { id } of rows) {
    const tick = await readTick(database, name, id, signal)
    if (tick && (tick.record.timetable !== undefined || !tick.record.isOutOfOrder)) return tick
  }
  return undefined
}

/** The time of the unfinished tick, if a worker is executing it. */
export async function executingTickMs(
  database: WorkflowDatabase,
  name: string,
  signal: AbortSignal,
): Promise<number | undefined> {
  const text = database.onPrimary(`select id from ${database.table} where mutex = $1 and owner is not null`)
  const [row] = await database.query<{ id: string }>(text, [name], signal)
  return row && Date.parse(row.id)
}

export async function healthOf(
  database: WorkflowDatabase,
  name: string,
  signal: AbortSignal,
): Promise<ScheduleHealth> {
  const isSuccess = ({ outcome }: TickRow): boolean => outcome === 'completed'
  let rows: readonly TickRow[] = []
  for (const limit of SEARCHED)
    if (!rows.some(isSuccess)) rows = await latestRows(database, name, limit, signal)

  const success = rows.find(isSuccess)
  const ended = rows.find(
    ({ state, outcome }) => (state === 'done' || state === 'unread') && outcome !== 'skipped',
  )
  const run = ended?.outcome === 'failed' ? await readTick(database, name, ended.id, signal) : undefined
  return {
    failed: run && hasFailedUnexpectedly(run.record) ? run : undefined,
    lastSuccessMs: success && Date.parse(success.id),
  }
}

/** The id of the unfinished tick, if it has made the latest `SKIPPED_TICKS` ticks be skipped. */
export async function blockingTickOf(
  database: WorkflowDatabase,
  name: string,
  signal: AbortSignal,
): Promise<string | undefined> {
  const text = `select id from ${database.table} where mutex = $1`
  const rows = await latestRows(database, name, SKIPPED_TICKS, signal)
  if (rows.length < SKIPPED_TICKS || rows.some(({ outcome }) => outcome !== 'skipped')) return undefined
  return (await database.query<{ id: string }>(text, [name], signal))[0]?.id
}

async function latestRows(
  database: WorkflowDatabase,
  name: string,
  limit: number,
  signal: AbortSignal,
): Promise<readonly TickRow[]> {
  const text = `select id, state, outcome from ${database.table} where name = $1 and id <= $2 order by id desc limit ${limit}`
  return (await database.queryRange<TickRow>(text, [name, LAST_ID], signal)).filter(({ id }) =>
    TICK_ID.test(id),
  )
}

async function readTick(
  database: WorkflowDatabase,
  name: string,
  id: string,
  signal: AbortSignal,
): Promise<Run | undefined> {
  const [row] = await rowsWithKeys(database, [{ name, id }], signal)
  try {
    const run = row && runOf(row)
    return run?.record.overlap === undefined ? undefined : run
  } catch (error) {
    // One damaged row must not end the report of all schedules. The list of runs shows it as unreadable.
    if (isFenbuError(error, 'WORKFLOW_RECORD_UNREADABLE')) return undefined
    throw error
  }
}
