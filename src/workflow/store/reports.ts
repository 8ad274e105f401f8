// The queries behind `problems`, the metrics and the console's overview. They also cover workflows that this process does not define.
import { OVERDUE_MS } from '../core/index.ts'
import type { WorkflowDatabase } from './database.ts'
import { RUN_COLUMNS, type RunRow } from './table.ts'

/** The reason why a run needs attention. `unread` means that it has finished without reading a signal that it had accepted. */
export type ProblemKind = 'stuck' | 'overdue' | 'unread'

/** The runs of one version that have the same kind of problem. */
export interface ProblemGroup {
  readonly name: string
  readonly version: number
  readonly kind: ProblemKind
  readonly runs: number
}

const GROUPS_MAX = 1_000

export function hasProblemSql(kind: ProblemKind, nowMs: number): string {
  return kind === 'overdue' ? `state = 'live' and due_ms < ${nowMs - OVERDUE_MS}` : `state = '${kind}'`
}

export async function countProblems(
  database: WorkflowDatabase,
  signal: AbortSignal,
): Promise<readonly ProblemGroup[]> {
  const nowMs = await database.readTime(signal)
  const parts = (['stuck', 'overdue', 'unread'] as const).map(
    (kind) =>
      `select name, version, '${kind}' as kind from ${database.table} where ${hasProblemSql(kind, nowMs)}`,
  )
  const text = `select name, version, kind, count(*) as runs from (${parts.join(' union all ')}) as problems
group by name, version, kind order by name, version, kind limit ${GROUPS_MAX}`

  const rows = await database.query<ProblemGroup>(text, [], signal)
  return rows.map((row) => ({ ...row, version: Number(row.version), runs: Number(row.runs) }))
}

/** The runs of a group with the earliest due times. */
export function examplesOf(
  database: WorkflowDatabase,
  { name, version, kind }: ProblemGroup,
  limit: number,
  signal: AbortSignal,
): Promise<readonly RunRow[]> {
  const isInGroup = `${hasProblemSql(kind, database.clock.nowMs())} and name = $1 and version = ${version}`
  const text = `select ${RUN_COLUMNS} from ${database.table} where ${isInGroup} order by due_ms limit ${limit}`
  return database.query(text, [name], signal)
}

/** The latest tick of a schedule whose run has completed and is still stored. */
export async function lastSuccessMs(
  database: WorkflowDatabase,
  schedule: string,
  signal: AbortSignal,
): Promise<number | undefined> {
  // The id of a tick is its UTC instant, so the primary key orders the ticks.
  const text = `select id from ${database.table} where name = $1 and outcome = 'completed' and id like '____-__-__T%Z' order by id desc limit 1`
  const [row] = await database.query<{ id: string }>(text, [schedule], signal)
  return row && Date.parse(row.id)
}
