// Cancels the runs whose deadlines have passed. That needs no definition, so every worker does it for all workflows.
import { expired, NEVER_MS, RECORD_FORMAT, type Run } from '../core/index.ts'
import { lockRows, replaceLocked } from './bulk-changes.ts'
import type { WorkflowDatabase } from './database.ts'
import { RUN_SQL } from './dialects.ts'
import { INDEXES, Parameters, ROWS_MAX, readableRunOf, unindexed } from './table.ts'

/** The expression for the earliest deadline. */
export function firstDeadlineSql(database: WorkflowDatabase): string {
  return `coalesce((select deadline_ms from ${pending(database)} order by deadline_ms limit 1), ${NEVER_MS})`
}

/** Cancels one batch, and returns it. A run that another transaction has locked is left to a later call. */
export async function expireRuns(database: WorkflowDatabase, signal: AbortSignal): Promise<readonly Run[]> {
  const { table, dialect, clock } = database
  const nowMs = clock.nowMs()
  const text = `select name, id from ${pending(database)} and deadline_ms <= ${nowMs} order by deadline_ms limit ${ROWS_MAX}`
  const keys = await database.queryRange<Run>(text, [], signal)
  if (keys.length === 0) return []

  return database.transaction(async (query) => {
    const cancelled: Run[] = []
    for (const row of (await lockRows(database, query, keys)).values()) {
      const run = readableRunOf(row)
      const changed = run && expired(run, nowMs)
      if (changed && changed !== run) cancelled.push(changed)
      if (run) continue

      // A damaged row must not hold up the later deadlines. It is reported when it is next due.
      const parameters = new Parameters()
      await query(
        `update ${table} set deadline_ms = null where ${RUN_SQL[dialect].hasKey(table, parameters, [row])}`,
        parameters.values,
      )
    }
    await replaceLocked(database, query, cancelled)
    return cancelled
  }, signal)
}

function pending({ dialect, table }: WorkflowDatabase): string {
  const isKnown = unindexed(`format <= ${RECORD_FORMAT}`)
  return `${table} ${RUN_SQL[dialect].using(INDEXES.deadline.name)} where deadline_ms is not null and ${isKnown}`
}
