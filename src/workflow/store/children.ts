// The statements on children that commit together with a write of their parent.
import { randomUUID } from 'node:crypto'
import type { ChildrenWrite } from '../core/index.ts'
import type { Query, WorkflowDatabase } from './database.ts'
import { RUN_SQL } from './dialects.ts'
import { batchesOf, insertOf, Parameters, ROWS_MAX } from './table.ts'

export async function writeChildren(
  database: WorkflowDatabase,
  query: Query,
  write: ChildrenWrite,
): Promise<void> {
  const { table, dialect } = database
  if (write.type === 'insert') {
    for (const runs of batchesOf(write.runs)) await query(...insertOf(database, runs))
    return
  }

  for (let from = 0; from < write.keys.length; from += ROWS_MAX) {
    const parameters = new Parameters()
    const assignments = `due_ms = ${write.dueMs}, stamp = ${parameters.of(randomUUID())}`
    const isChild = RUN_SQL[dialect].hasKey(table, parameters, write.keys.slice(from, from + ROWS_MAX))
    await query(`update ${table} set ${assignments} where ${isChild}`, parameters.values)
  }
}
