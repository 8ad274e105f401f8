// Inserts new runs without claiming them, in the application's transaction or outside of it.
import { type Run, runLabel, workflowError } from '../core/index.ts'
import type { Query, WorkflowDatabase } from './database.ts'
import { byKey, RUN_SQL } from './dialects.ts'
import { insertOf, nextSeqSql, RUN_COLUMNS, type RunRow, runOf } from './table.ts'

/** Inserts a run in the application's transaction. If its id is taken, it returns the run with that id instead. */
export async function insertWithin(
  database: WorkflowDatabase,
  query: Query,
  run: Run,
): Promise<Run | undefined> {
  const sql = RUN_SQL[database.dialect]
  const { source, values } = byKey(database, [run])
  const text = `select ${RUN_COLUMNS} from ${source} ${sql.readLatest}`

  // The sweep may delete the other run between the two statements.
  for (let attempt = 1; attempt <= 2; attempt++) {
    if (await sql.insert(query, ...insertOf(database, [run]))) return undefined
    const [row] = await query<RunRow>(text, values)
    if (row) return runOf(row)
  }
  throw workflowError('WORKFLOW_UNAVAILABLE', `${runLabel(run)} exists, but the transaction cannot read it`)
}

/** Returns the first of `count` values of `seq` for the runs of one call, which are inserted in another order than their own. */
export async function reserveSeqs(database: WorkflowDatabase, query: Query, count: number): Promise<number> {
  const [row] = await query<{ seq: unknown }>(
    database.onPrimary(`select ${nextSeqSql(database, count)} as seq`),
  )
  return Number(row?.seq)
}

/**
 * Inserts one of `batchesOf` the runs of a workflow, with one statement if all ids are new. Otherwise it returns stored runs, which
 * include all whose ids were taken. `insertOne` is like `insertWithin`.
 */
export async function insertBatch(
  database: WorkflowDatabase,
  query: Query,
  runs: readonly Run[],
  insertOne: (run: Run) => Promise<Run | undefined>,
  statement: ReturnType<typeof insertOf> = insertOf(database, runs),
): Promise<readonly Run[]> {
  const sql = RUN_SQL[database.dialect]
  if (await sql.insert(query, ...statement, runs.length)) return []

  // A locking read would also lock the gaps of the absent ids in InnoDB. `insert ignore` would hide other errors.
  const { source, values } = byKey(database, runs)
  const text = database.onPrimary(`select ${RUN_COLUMNS} from ${source} limit ${runs.length}`)
  const stored = (await query<RunRow>(text, values)).map(runOf)
  const storedIds = new Set(stored.map(({ id }) => id))
  const absent = runs.filter(({ id }) => !storedIds.has(id))
  if (absent.length === 0 || (await sql.insert(query, ...insertOf(database, absent), absent.length)))
    return stored

  // Another transaction is starting some of them too, or has done so after the snapshot of this one.
  for (const run of absent) {
    const existing = await insertOne(run)
    if (existing) stored.push(existing)
  }
  return stored
}
