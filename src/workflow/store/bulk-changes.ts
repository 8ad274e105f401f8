// Changes many runs with a few statements.
import { randomUUID } from 'node:crypto'
import type { Run, RunKey } from '../core/index.ts'
import type { Query, WorkflowDatabase } from './database.ts'
import { RUN_SQL } from './dialects.ts'
import {
  type ColumnValues,
  changingColumnsOf,
  chunksOf,
  keyOf,
  Parameters,
  ROWS_MAX,
  type RowUpdate,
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
export function replaceLocked(database: WorkflowDatabase, query: Query, runs: readonly Run[]): Promise<void> {
  const stamp = randomUUID()
  const updates = runs.map((run) => ({ key: run, columns: changingColumnsOf({ ...run, stamp }) }))
  return updateLocked(database, query, updates)
}

/** Gives new values to rows that this transaction has locked. */
export async function updateLocked(
  { dialect, table }: WorkflowDatabase,
  query: Query,
  updates: readonly Pick<RowUpdate, 'key' | 'columns'>[],
): Promise<void> {
  const sql = RUN_SQL[dialect]
  for (const name of new Set(updates.map(({ key }) => key.name))) {
    const ofName = updates.filter(({ key }) => key.name === name)
    for (const batch of chunksOf(ofName, ROWS_MAX, ({ columns }) => columns.record.length)) {
      const parameters = new Parameters()
      const assignments = assignmentsOf(
        parameters,
        batch.map(({ key, columns }) => [[key.id], columns]),
      )
      const keys = batch.map(({ key }) => key)
      await query(
        `update ${table} ${sql.using('primary')} set ${assignments} where ${sql.hasKey(table, parameters, keys)}`,
        parameters.values,
      )
    }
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
