// The statements on children that commit together with a write of their parent.
import { randomUUID } from 'node:crypto'
import type { ChildrenWrite, Run } from '../core/index.ts'
import type { Query, WorkflowDatabase } from './database.ts'
import { RUN_SQL } from './dialects.ts'
import { insertOf, Parameters } from './table.ts'

/** Most rows of one statement, and the length of their inputs from which it takes no further one. */
const ROWS_MAX = 128
const INPUT_LENGTH_MAX = 512 * 1024

export async function writeChildren(
  { table, dialect }: WorkflowDatabase,
  query: Query,
  write: ChildrenWrite,
): Promise<void> {
  if (write.type === 'insert') {
    for (const runs of batchesOf(write.runs)) await query(...insertOf(table, runs))
    return
  }

  for (let from = 0; from < write.keys.length; from += ROWS_MAX) {
    const parameters = new Parameters()
    const assignments = `due_ms = ${write.dueMs}, stamp = ${parameters.of(randomUUID())}`
    const isChild = RUN_SQL[dialect].hasKey(table, parameters, write.keys.slice(from, from + ROWS_MAX))
    await query(`update ${table} set ${assignments} where ${isChild}`, parameters.values)
  }
}

function* batchesOf(runs: readonly Run[]): Generator<readonly Run[]> {
  let batch: Run[] = []
  let length = 0
  for (const run of runs) {
    batch.push(run)
    length += run.record.input.length
    if (batch.length < ROWS_MAX && length < INPUT_LENGTH_MAX) continue
    yield batch
    batch = []
    length = 0
  }
  if (batch.length > 0) yield batch
}
