// The queries of `fenbu workflow` and the console. None takes a lock, so they need only the privilege `select`.
import type { RunState } from '../status.ts'
import type { WorkflowDatabase } from './database.ts'
import { hasProblemSql, type ProblemKind } from './reports.ts'
import { Parameters, RUN_COLUMNS, type RunRow } from './table.ts'

export interface RunFilter {
  readonly workflow?: string | undefined
  readonly state?: RunState | ProblemKind | undefined
}

/** The unfinished runs of one version. They include the stuck and the overdue ones. */
export interface VersionCount {
  readonly name: string
  readonly version: number
  readonly unfinished: number
  readonly stuck: number
  readonly overdue: number
}

/** The ranges of the index on the state and the due time, in the order of a list. Each run is in one of them. */
const RANGES = ['stuck', 'overdue', 'unread', 'live', 'done'] as const

type Range = (typeof RANGES)[number]

/** Reads each unfinished run once, because the index does not have the version. */
export async function countUnfinished(
  database: WorkflowDatabase,
  signal: AbortSignal,
): Promise<readonly VersionCount[]> {
  const nowMs = await database.readTime(signal)
  const countOf = (kind: ProblemKind): string =>
    `count(case when ${hasProblemSql(kind, nowMs)} then 1 end) as ${kind}`

  // Without the hint, MariaDB scans the whole table when a tenth of the runs are unfinished. It names an index after its first column.
  const hint = database.dialect === 'mysql' ? 'force index (state)' : ''
  const text = `select name, version, count(*) as unfinished, ${countOf('stuck')}, ${countOf('overdue')}
from ${database.table} ${hint} where state in ('live', 'stuck') group by name, version order by name, version`

  const rows = await database.query<VersionCount>(text, [], signal)
  return rows.map((row) => ({
    name: row.name,
    version: Number(row.version),
    unfinished: Number(row.unfinished),
    stuck: Number(row.stuck),
    overdue: Number(row.overdue),
  }))
}

/** Runs with a problem come first, then the other unfinished ones by their due time, and then the latest finished ones. */
export async function listRows(
  database: WorkflowDatabase,
  { workflow, state }: RunFilter,
  limit: number,
  signal: AbortSignal,
): Promise<readonly RunRow[]> {
  const nowMs = await database.readTime(signal)
  const { ranges, conditions } = selectionOf(state, nowMs)
  const parameters = new Parameters()
  const filters = workflow === undefined ? conditions : [...conditions, `name = ${parameters.of(workflow)}`]

  const rows: RunRow[] = []
  for (const range of ranges) {
    if (rows.length === limit) break
    const text = `select ${RUN_COLUMNS} from ${database.table} where ${[isInRangeSql(range, nowMs), ...filters].join(' and ')}
order by due_ms ${range === 'done' ? 'desc' : 'asc'} limit ${limit - rows.length}`
    rows.push(...(await database.query<RunRow>(text, parameters.values, signal)))
  }
  return rows
}

/** The runs with an id, in one workflow or in all. */
export async function rowsWithId(
  database: WorkflowDatabase,
  id: string,
  workflow: string | undefined,
  signal: AbortSignal,
): Promise<readonly RunRow[]> {
  // The primary key begins with the name, so a condition on the id alone would read the whole table.
  const names = workflow === undefined ? await workflowNames(database, signal) : [workflow]
  if (names.length === 0) return []

  const parameters = new Parameters()
  const text = `select ${RUN_COLUMNS} from ${database.table}
where name in (${names.map((name) => parameters.of(name))}) and id = ${parameters.of(id)} order by name`
  return database.query(text, parameters.values, signal)
}

/** Takes one index lookup for each name. On PostgreSQL, `select distinct` would read every run. */
async function workflowNames(database: WorkflowDatabase, signal: AbortSignal): Promise<readonly string[]> {
  const text = `select name from ${database.table} where name > $1 order by name limit 1`
  const names: string[] = []
  for (;;) {
    const [next] = await database.query<{ name: string }>(text, [names.at(-1) ?? ''], signal)
    if (next === undefined) return names
    names.push(next.name)
  }
}

function isInRangeSql(range: Range, nowMs: number): string {
  if (range === 'live') return `state = 'live' and not (${hasProblemSql('overdue', nowMs)})`
  return range === 'done' ? `state = 'done'` : hasProblemSql(range, nowMs)
}

/** Expresses a state of `statusOf` in the columns of the table. */
function selectionOf(
  state: RunFilter['state'],
  nowMs: number,
): { readonly ranges: readonly Range[]; readonly conditions: readonly string[] } {
  switch (state) {
    case undefined:
      return { ranges: RANGES, conditions: [] }
    case 'stuck':
    case 'overdue':
    case 'unread':
      return { ranges: [state], conditions: [] }
    case 'queued':
      return { ranges: ['overdue', 'live'], conditions: ['outcome is null', `due_ms <= ${nowMs}`] }
    case 'running':
      return { ranges: ['live'], conditions: ['outcome is null', `due_ms > ${nowMs}`, 'owner is not null'] }
    case 'waiting':
      return { ranges: ['live'], conditions: ['outcome is null', `due_ms > ${nowMs}`, 'owner is null'] }
    case 'compensating':
      return { ranges: ['overdue', 'live'], conditions: ['outcome is not null'] }
    case 'completed':
    case 'failed':
    case 'cancelled':
    case 'skipped':
      return { ranges: ['unread', 'done'], conditions: [`outcome = '${state}'`] }
  }
}
