// Changes many runs with a few statements.
import { randomUUID } from 'node:crypto'
import type { Run, RunKey } from '../core/index.ts'
import type { Query, WorkflowDatabase } from './database.ts'
import { RUN_SQL } from './dialects.ts'
import {
  batchesOf,
  type ColumnValues,
  changingColumnsOf,
  keyOf,
  Parameters,
  RUN_COLUMNS,
  type RunRow,
  readableRunOf,
} from './table.ts'

/**
 * Applies one of the core's changes to up to `ROWS_MAX` runs in one transaction, and returns those that it has changed. It leaves out
 * locked and unreadable rows, and wakes no parent.
 */
export async function changeAll(
  database: WorkflowDatabase,
  keys: readonly RunKey[],
  change: (run: Run, nowMs: number) => Run | undefined,
  signal: AbortSignal,
): Promise<readonly Run[]> {
  if (keys.length === 0) return []
  return database.transaction(async (query) => {
    const runs = [...(await lockRows(database, query, keys)).values()].flatMap(
      (row) => readableRunOf(row) ?? [],
    )
    const changed = runs.flatMap((run) => change(run, database.clock.nowMs()) ?? [])
    await replaceLocked(database, query, changed)
    return changed
  }, signal)
}

/** Locks the rows that no other transaction has locked, and returns them by `keyOf`. There is at least one key. */
export async function lockRows(
  { dialect, table }: WorkflowDatabase,
  query: Query,
  keys: readonly RunKey[],
): Promise<ReadonlyMap<string, RunRow>> {
  const sql = RUN_SQL[dialect]
  const parameters = new Parameters()
  const text = `select ${RUN_COLUMNS} from ${table} ${sql.using('primary')} where ${sql.hasKey(table, parameters, keys)} limit ${keys.length} ${sql.lockOrSkip}`
  return new Map((await query<RunRow>(text, parameters.values)).map((row) => [keyOf(row), row]))
}

/** Stores runs whose rows this transaction has locked, with a new stamp. */
export async function replaceLocked(
  { dialect, table }: WorkflowDatabase,
  query: Query,
  runs: readonly Run[],
): Promise<void> {
  const sql = RUN_SQL[dialect]
  const stamp = randomUUID()
  for (const name of new Set(runs.map((run) => run.name)))
    for (const batch of batchesOf(runs.filter((run) => run.name === name))) {
      const parameters = new Parameters()
      const assignments = assignmentsOf(
        parameters,
        batch.map((run) => [[run.id], changingColumnsOf({ ...run, stamp })]),
      )
      await query(
        `update ${table} ${sql.using('primary')} set ${assignments} where ${sql.hasKey(table, parameters, batch)}`,
        parameters.values,
      )
    }
}

/** The `set` list that gives each group of one workflow's runs its values. All groups have the same columns. */
export function assignmentsOf(
  parameters: Parameters,
  groups: readonly (readonly [ids: readonly string[], columns: ColumnValues])[],
): string {
  const [, first = {}] = groups[0] ?? []
  let conditions: readonly string[] | undefined

  const assignments = Object.entries(first).map(([column, value]) => {
    if (groups.every(([, columns]) => columns[column] === value)) return `${column} = ${parameters.of(value)}`
    conditions ??= groups.map(([ids]) => `id in (${ids.map((id) => parameters.of(id))})`)
    const cases = groups.map(
      ([, columns], index) => `when ${conditions?.[index]} then ${parameters.of(columns[column])}`,
    )
    return `${column} = case ${cases.join(' ')} end`
  })
  return assignments.join(', ')
}
