// The queries behind `problems`, the metrics and the console's overview. They also cover workflows that this process does not define.
import { FAILURE_REPORT_MS, OVERDUE_MS } from '../core/index.ts'
import type { WorkflowDatabase } from './database.ts'
import { RUN_SQL } from './dialects.ts'
import { attendanceRowOf, rateRowOf, timeOf } from './limit-rows.ts'
import { IS_KEYED, type Version } from './queues.ts'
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

/** The runs of one version that wait for the same limit. */
export interface ParkedGroup extends Version {
  readonly limit: 'perKey' | 'perSecond'
  readonly runs: number
  /** The time since which the first of them has waited. */
  readonly sinceMs: number
}

const GROUPS_MAX = 1_000

/** The expression for the limit for which a parked run waits. */
export const AWAITED_LIMIT: string = `case when ${IS_KEYED} or queue like 'parked %' then 'perKey' else 'perSecond' end`

/**
 * Without this hint, MariaDB scans the whole table when a tenth of the runs are in a state. It names an index after its first column.
 * SQLite does so with the statistics of a nearly empty table.
 */
export function byStateHint({ dialect, table }: WorkflowDatabase): string {
  return RUN_SQL[dialect].using(dialect === 'mysql' ? 'state' : `${table}_index`)
}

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

/** Reads each parked run once. */
export async function countParked(
  database: WorkflowDatabase,
  signal: AbortSignal,
): Promise<readonly ParkedGroup[]> {
  const text = `select name, version, awaited, count(*) as runs, min(due_ms) as since_ms
from (select name, version, due_ms, ${AWAITED_LIMIT} as awaited from ${database.table} ${byStateHint(database)} where state = 'parked' order by due_ms) as parked_runs
group by name, version, awaited order by name, version, awaited limit ${GROUPS_MAX}`

  type Row = { name: string; awaited: ParkedGroup['limit'] } & Record<
    'version' | 'runs' | 'since_ms',
    unknown
  >
  return (await database.queryRange<Row>(text, [], signal)).map((row) => ({
    name: row.name,
    version: Number(row.version),
    limit: row.awaited,
    runs: Number(row.runs),
    sinceMs: Number(row.since_ms),
  }))
}

/**
 * The reason why the runs of a group do not advance. `worker`: no worker of their version has looked at them for a minute.
 * `slot`: their rate has permitted one for a minute, and no worker has taken it.
 */
export async function lackOf(
  database: WorkflowDatabase,
  group: ParkedGroup,
  signal: AbortSignal,
): Promise<'worker' | 'slot' | undefined> {
  const overdueMs = database.clock.nowMs() - OVERDUE_MS
  if (group.sinceMs >= overdueMs) return undefined
  if ((await timeOf(database, attendanceRowOf(group), signal)) < overdueMs) return 'worker'
  const isPermitted =
    group.limit === 'perSecond' && (await timeOf(database, rateRowOf(group.name), signal)) < overdueMs
  return isPermitted ? 'slot' : undefined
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
