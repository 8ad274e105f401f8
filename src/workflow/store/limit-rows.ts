// The rows that the limits of a workflow need for themselves. They have no name and a state that belongs to no run, so no list,
// report or sweep reads them.
import { randomUUID } from 'node:crypto'
import type { RunKey } from '../core/index.ts'
import type { WorkflowDatabase } from './database.ts'
import { byKey, RUN_SQL } from './dialects.ts'
import type { Version } from './queues.ts'
import { type ColumnValues, keyHashOf, Parameters } from './table.ts'

const FORMAT = 1

/** The row with the permits of `perSecond`. */
export function rateRowOf(name: string): RunKey {
  return { name: '', id: name }
}

/** The row that each admission locks and writes. Its `due_ms` is the time of the last one, and its `seq` the last that it gave. */
export function admissionRowOf(name: string): RunKey {
  return { name: '', id: `admission ${keyHashOf(name, '')}` }
}

/** The row whose `due_ms` is the last time at which a worker has seen waiting runs of a version. */
export function attendanceRowOf({ name, version }: Version): RunKey {
  return { name: '', id: `attendance ${keyHashOf(name, String(version))}` }
}

/** False if the row exists. */
export function insertLimitRow(
  database: WorkflowDatabase,
  key: RunKey,
  columns: ColumnValues,
  signal: AbortSignal,
): Promise<boolean> {
  const row = {
    ...key,
    version: 0,
    format: FORMAT,
    state: 'rate',
    takeovers: 0,
    stamp: randomUUID(),
    record: '',
    ...columns,
  }
  const parameters = new Parameters()
  const text = `insert into ${database.table} (${Object.keys(row)}) values (${Object.values(row).map((value) => parameters.of(value))})`
  return RUN_SQL[database.dialect].insert(
    (each, values = []) => database.query(each, values, signal),
    text,
    parameters.values,
  )
}

/** The column `due_ms` of a row, or 0 if there is none. */
export async function timeOf(database: WorkflowDatabase, key: RunKey, signal: AbortSignal): Promise<number> {
  const { source, values } = byKey(database, [key])
  const [row] = await database.query<{ due_ms: unknown }>(`select due_ms from ${source}`, values, signal)
  return Number(row?.due_ms ?? 0)
}

/** Records that a worker of this version is running. Of several such workers, one writes the row in each `intervalMs`. */
export async function attend(
  database: WorkflowDatabase,
  version: Version,
  intervalMs: number,
  signal: AbortSignal,
): Promise<void> {
  const key = attendanceRowOf(version)
  const lastMs = await timeOf(database, key, signal)
  const nowMs = database.clock.nowMs()
  if (lastMs === 0) await insertLimitRow(database, key, { due_ms: nowMs }, signal)
  else if (Math.abs(nowMs - lastMs) >= intervalMs) {
    const parameters = new Parameters()
    const isRow = RUN_SQL[database.dialect].hasKey(database.table, parameters, [key])
    await database.query(
      `update ${database.table} set due_ms = ${nowMs} where ${isRow}`,
      parameters.values,
      signal,
    )
  }
}
