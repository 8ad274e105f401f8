// Moves the waiting runs of format 3 from the queues `parked HASH` and `throttled VERSION NAME` to the present ones.
import type { RunKey } from '../core/index.ts'
import { changeAll } from './bulk-changes.ts'
import type { WorkflowDatabase } from './database.ts'
import { EARLIER_QUEUES } from './queues.ts'
import { Parameters, ROWS_MAX, unindexed } from './table.ts'

const IS_EARLIER = `queue >= '${EARLIER_QUEUES}'`

/** The expression that is 1 if any workflow has such a run, and otherwise 0. */
export function hasEarlierQueuesSql({ table }: WorkflowDatabase): string {
  return `coalesce((select 1 from ${table} where ${IS_EARLIER} order by queue limit 1), 0)`
}

/** Moves one batch of the runs of these workflows. True if more may be left. */
export async function moveEarlierRuns(
  database: WorkflowDatabase,
  names: readonly string[],
  signal: AbortSignal,
): Promise<boolean> {
  const parameters = new Parameters()
  const isOwn = unindexed(`name in (${names.map((name) => parameters.of(name))})`)
  const text = `select name, id from ${database.table} where ${IS_EARLIER} and ${isOwn} order by queue, due_ms, id limit ${ROWS_MAX}`
  const keys = await database.queryRange<RunKey>(text, parameters.values, signal)
  const moved = await changeAll(database, keys, (run) => run, signal)
  return keys.length === ROWS_MAX && moved.length > 0
}
