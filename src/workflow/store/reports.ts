// The queries behind `problems`, the metrics and the console's overview. They also cover workflows that this process does not define.
import { FAILURE_REPORT_MS, OVERDUE_MS } from '../core/index.ts'
import type { WorkflowDatabase } from './database.ts'
import { hasFailedSinceSql, RUN_COLUMNS, type RunRow, unindexed } from './table.ts'

const KINDS = ['stuck', 'overdue', 'unread', 'failed'] as const

/**
 * The reason why a run needs attention. `unread` means that it has finished without reading a signal that it had accepted, and
 * `failed` that it has failed unexpectedly in the last hour.
 */
export type ProblemKind = (typeof KINDS)[number]

/** The runs of one version that have the same kind of problem. */
export interface ProblemGroup {
  readonly name: string
  readonly version: number
  readonly kind: ProblemKind
  readonly runs: number
}

const GROUPS_MAX = 1_000

export function hasProblemSql(kind: ProblemKind, nowMs: number): string {
  if (kind === 'failed') return hasFailedSinceSql(nowMs - FAILURE_REPORT_MS)
  return kind === 'overdue' ? `state = 'live' and due_ms < ${nowMs - OVERDUE_MS}` : `state = '${kind}'`
}

export async function countProblems(
  database: WorkflowDatabase,
  signal: AbortSignal,
): Promise<readonly ProblemGroup[]> {
  const nowMs = await database.readTime(signal)
  const parts = KINDS.map(
    (kind) =>
      `select name, version, '${kind}' as kind from (select name, version from ${database.table} where ${hasProblemSql(kind, nowMs)} order by ${orderOf(kind)}) as ${kind}_runs`,
  )
  const text = `select name, version, kind, count(*) as runs from (${parts.join(' union all ')}) as problems
group by name, version, kind order by name, version, kind limit ${GROUPS_MAX}`

  const rows = await database.queryRange<ProblemGroup>(text, [], signal)
  return rows.map((row) => ({ ...row, version: Number(row.version), runs: Number(row.runs) }))
}

/** The runs of a group with the earliest due times, or the latest failures. */
export function examplesOf(
  database: WorkflowDatabase,
  { name, version, kind }: ProblemGroup,
  limit: number,
  signal: AbortSignal,
): Promise<readonly RunRow[]> {
  const isInGroup = `${hasProblemSql(kind, database.clock.nowMs())} and ${unindexed(`name = $1 and version = ${version}`)}`
  const text = `select ${RUN_COLUMNS} from ${database.table} where ${isInGroup} order by ${orderOf(kind)} limit ${limit}`
  return database.queryRange(text, [name], signal)
}

function orderOf(kind: ProblemKind): string {
  return kind === 'failed' ? 'queue desc' : 'due_ms'
}
