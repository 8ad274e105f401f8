// The queries of `list`, `counts`, `fenbu workflow` and the console. None takes a lock, so they need only the privilege `select`.

import { OVERDUE_MS, type RunKey } from '../core/index.ts'
import type { RunCounts, RunState } from '../status.ts'
import type { WorkflowDatabase } from './database.ts'
import { RUN_SQL } from './dialects.ts'
import { AWAITED_LIMIT, byStateHint, hasProblemSql, type ParkedGroup, type ProblemKind } from './reports.ts'
import { hasFailedSinceSql, keyOf, Parameters, RUN_COLUMNS, type RunRow, unindexed } from './table.ts'

export interface RunFilter {
  readonly workflow?: string | undefined
  /** The name of a limit selects the runs that wait for it. */
  readonly state?: RunState | ProblemKind | ParkedGroup['limit'] | undefined
  /** A text that the id contains. */
  readonly search?: string | undefined
}

/** The unfinished runs of one version. They include the stuck and the overdue ones, and those that wait for each limit. */
export interface VersionCount {
  readonly name: string
  readonly version: number
  readonly unfinished: number
  readonly stuck: number
  readonly overdue: number
  readonly perKey: number
  readonly perSecond: number
}

/** The ranges of the index on the state and the due time, in the order of a list. Each run is in one of them. */
const RANGES = ['stuck', 'overdue', 'unread', 'live', 'parked', 'done'] as const

/** `unexpected` is the range of the unexpected failures in the index on the queue. Its runs are in one of the others too. */
type Range = (typeof RANGES)[number] | 'unexpected'

/** Most runs of one range that `searchRows` examines. */
const SEARCHED_MAX = 2_000
/** Most runs of its workflow that `pageOfRows` examines. */
const WINDOW = 10_000
const PAGE_SIZE = 100
const SEARCHED_COLUMNS = 'name, id, state, outcome, queue, due_ms, owner'
const OF_WORKFLOW = 'where name = $1 order by id'

/** Reads each unfinished run once, because the index does not have the version. */
export async function countUnfinished(
  database: WorkflowDatabase,
  signal: AbortSignal,
): Promise<readonly VersionCount[]> {
  const nowMs = await database.readTime(signal)
  const countOf = (state: RunFilter['state']): string =>
    `count(case when ${hasStateSql(state, nowMs)} then 1 end)`

  const text = `select name, version, count(*) as unfinished, ${countOf('stuck')} as stuck, ${countOf('overdue')} as overdue,
${countOf('perKey')} as per_key, ${countOf('perSecond')} as per_second
from ${unfinishedRuns(database, 'name, version, state, queue, due_ms')}
group by name, version order by name, version`

  const rows = await database.queryRange<VersionCount & Record<'per_key' | 'per_second', unknown>>(
    text,
    [],
    signal,
  )
  return rows.map((row) => ({
    name: row.name,
    version: Number(row.version),
    unfinished: Number(row.unfinished),
    stuck: Number(row.stuck),
    overdue: Number(row.overdue),
    perKey: Number(row.per_key),
    perSecond: Number(row.per_second),
  }))
}

/** Like `countUnfinished`, by the states of one workflow. */
export async function countByState(
  database: WorkflowDatabase,
  name: string,
  signal: AbortSignal,
): Promise<RunCounts> {
  const nowMs = await database.readTime(signal)
  const states = ['queued', 'running', 'waiting', 'compensating', 'stuck'] as const
  const counts = states.map(
    (state) => `count(case when ${hasStateSql(state, nowMs)} then 1 end) as ${state}_runs`,
  )
  const text = `select ${counts} from ${unfinishedRuns(database, 'name, state, outcome, due_ms, owner')} where ${unindexed('name = $1')}`

  const [row = {}] = await database.queryRange<Record<string, unknown>>(text, [name], signal)
  return Object.fromEntries(states.map((state) => [state, Number(row[`${state}_runs`])])) as Record<
    keyof RunCounts,
    number
  >
}

/**
 * Up to `limit` runs of a workflow in the order of their ids, from after `id` on. `next` is the id after which the following page begins. To bound its cost, it
 * examines only the next `WINDOW` runs, unless the index by state has few candidates.
 */
export async function pageOfRows(
  database: WorkflowDatabase,
  { name, id }: RunKey,
  state: RunState | undefined,
  limit: number,
  signal: AbortSignal,
): Promise<{ readonly rows: readonly RunRow[]; readonly next: string | undefined }> {
  const { table, dialect } = database
  const nowMs = await database.readTime(signal)
  const idsOf = async (text: string, ...values: string[]): Promise<string[]> =>
    (await database.queryRange<RunKey>(text, [name, id, ...values], signal)).map((row) => row.id)

  const isLater = 'name = $1 and id > $2'
  const later = `select id from ${table} ${RUN_SQL[dialect].using('primary')} where ${isLater}`
  const first = `order by id limit ${limit + 1}`
  const matches = unindexed(hasStateSql(state, nowMs))
  let [windowEnd] =
    state === undefined ? [] : await idsOf(`${later} order by id limit 1 offset ${WINDOW - 1}`)

  let ids: string[]
  const sources = selectionOf(state, nowMs).ranges.map(
    (range) => `${table} ${byStateHint(database)} where ${isInRangeSql(range, nowMs)} order by due_ms`,
  )
  if (windowEnd === undefined) ids = await idsOf(`${later} and ${matches} ${first}`)
  else if (await areSmall(database, sources, signal)) {
    // The limit keeps the conditions on the key out of the subquery, and leaves room for runs that have just arrived.
    const parts = sources.map(
      (source, index) =>
        `select * from (select name, id, state, outcome, due_ms, owner from ${source} limit ${WINDOW}) as part${index}`,
    )
    ids = await idsOf(
      `select id from (${parts.join(' union all ')}) as candidates where ${isLater} and ${matches} ${first}`,
    )
    windowEnd = undefined
  } else ids = await idsOf(`${later} and id <= $3 and ${matches} ${first}`, windowEnd)

  const keys = ids.slice(0, limit).map((each) => ({ name, id: each }))
  return {
    rows: await rowsWithKeys(database, keys, signal),
    next: ids.length > limit ? ids[limit - 1] : windowEnd,
  }
}

/**
 * Runs with a problem come first, then the other unfinished ones by their due time, and then the latest finished ones. It reads
 * until it has found `limit` runs, so a poll uses `searchRows`.
 */
export async function listRows(
  database: WorkflowDatabase,
  filter: RunFilter,
  limit: number,
  signal: AbortSignal,
): Promise<readonly RunRow[]> {
  if (await hasFewRuns(database, filter, signal))
    return (await searchRows(database, filter, limit, signal)).rows

  const nowMs = await database.readTime(signal)
  const { ranges, matches, values } = filterSql(filter, nowMs)

  const rows: RunRow[] = []
  for (const range of ranges) {
    if (rows.length === limit) break
    const text = `select ${RUN_COLUMNS} from ${database.table} where ${isInRangeSql(range, nowMs)} and ${matches}
order by ${orderOf(range)} limit ${limit - rows.length}`
    rows.push(...(await database.queryRange<RunRow>(text, values, signal)))
  }
  return rows
}

/**
 * Like `listRows`, with a bound on the rows that it reads. `isPartial` is true if further runs may match. The bound does
 * not hide a run whose id begins with `search`. */
export async function searchRows(
  database: WorkflowDatabase,
  filter: RunFilter,
  limit: number,
  signal: AbortSignal,
): Promise<{ readonly rows: readonly RunRow[]; readonly isPartial: boolean }> {
  const nowMs = await database.readTime(signal)
  const { ranges, matches, values } = filterSql(filter, nowMs)
  const isSmall = await hasFewRuns(database, filter, signal)
  const searched: readonly Range[] = filter.state === 'failed' ? ['unexpected', ...ranges] : ranges

  const keys = new Map<string, RunKey>()
  for (const key of await keysFromSearchOn(database, filter, nowMs, limit + 1, signal))
    keys.set(keyOf(key), key)

  let isPartial = false
  for (const range of searched) {
    const isInRange = isInRangeSql(range, nowMs)
    const source = isSmall
      ? `${database.table} ${OF_WORKFLOW}`
      : `${database.table} where ${isInRange} order by ${orderOf(range)}`
    const text = `select name, id from (select ${SEARCHED_COLUMNS} from ${source} limit ${SEARCHED_MAX}) as searched
where ${isInRange} and ${matches} order by ${orderOf(range)} limit ${limit + 1}`
    for (const key of await database.queryRange<RunKey>(text, values, signal)) keys.set(keyOf(key), key)

    isPartial ||= keys.size > limit || (!isSmall && (await exceedsSearch(database, source, [], signal)))
    if (keys.size > limit) break
  }
  return { rows: await rowsWithKeys(database, [...keys.values()].slice(0, limit), signal), isPartial }
}

/** The next failed or stuck runs of a workflow in the order of their ids. All pages together read each of its runs once. */
export function rowsAfter(
  database: WorkflowDatabase,
  { name, id }: RunKey,
  state: 'failed' | 'stuck',
  signal: AbortSignal,
): Promise<readonly RunRow[]> {
  const matches = unindexed(state === 'stuck' ? `state = 'stuck'` : `outcome = 'failed'`)
  const text = `select ${RUN_COLUMNS} from ${database.table} where name = $1 and id > $2 and ${matches} order by id limit ${PAGE_SIZE}`
  return database.queryRange(text, [name, id], signal)
}

/** The rows that exist, in the order of the keys. */
export async function rowsWithKeys(
  database: WorkflowDatabase,
  keys: readonly RunKey[],
  signal: AbortSignal,
): Promise<readonly RunRow[]> {
  if (keys.length === 0) return []
  const { table, dialect } = database
  const parameters = new Parameters()
  const text = `select ${RUN_COLUMNS} from ${table} where ${RUN_SQL[dialect].hasKey(table, parameters, keys)} limit ${keys.length}`

  const rows = await database.query<RunRow>(text, parameters.values, signal)
  const byKey = new Map(rows.map((row) => [keyOf(row), row]))
  return keys.flatMap((key) => byKey.get(keyOf(key)) ?? [])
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
  return rowsWithKeys(
    database,
    names.map((name) => ({ name, id })),
    signal,
  )
}

/** Takes one index lookup for each name. On PostgreSQL, `select distinct` would read every run. */
export async function workflowNames(
  database: WorkflowDatabase,
  signal: AbortSignal,
): Promise<readonly string[]> {
  const text = `select name from ${database.table} where name > $1 order by name limit 1`
  const names: string[] = []
  for (;;) {
    const [next] = await database.query<{ name: string }>(text, [names.at(-1) ?? ''], signal)
    if (next === undefined) return names
    names.push(next.name)
  }
}

/** The matching runs among those whose ids follow `search` in the primary key. The ids that begin with it come first there. */
async function keysFromSearchOn(
  database: WorkflowDatabase,
  filter: RunFilter,
  nowMs: number,
  limit: number,
  signal: AbortSignal,
): Promise<readonly RunKey[]> {
  if (filter.search === undefined) return []
  const names = filter.workflow === undefined ? await workflowNames(database, signal) : [filter.workflow]
  const source = `${database.table} ${RUN_SQL[database.dialect].using('primary')} where name = $1 and id >= $2 order by id`

  const keys: RunKey[] = []
  for (const workflow of names) {
    if (keys.length === limit) break
    const { matches, values } = filterSql({ ...filter, workflow }, nowMs)
    const text = `select name, id from (select ${SEARCHED_COLUMNS} from ${source} limit ${SEARCHED_MAX}) as searched
where ${hasStateSql(filter.state, nowMs)} and ${matches} order by id limit ${limit - keys.length}`
    keys.push(...(await database.queryRange<RunKey>(text, values, signal)))
  }
  return keys
}

/** The few runs of a nightly job would not be among the latest of all workflows, so they are read through the primary key. */
async function hasFewRuns(
  database: WorkflowDatabase,
  { workflow }: RunFilter,
  signal: AbortSignal,
): Promise<boolean> {
  return (
    workflow !== undefined &&
    !(await exceedsSearch(database, `${database.table} ${OF_WORKFLOW}`, [workflow], signal))
  )
}

async function areSmall(
  database: WorkflowDatabase,
  sources: readonly string[],
  signal: AbortSignal,
): Promise<boolean> {
  for (const source of sources) if (await exceedsSearch(database, source, [], signal)) return false
  return true
}

async function exceedsSearch(
  database: WorkflowDatabase,
  source: string,
  values: readonly string[],
  signal: AbortSignal,
): Promise<boolean> {
  return (
    (await database.queryRange(`select id from ${source} limit 1 offset ${SEARCHED_MAX}`, values, signal))
      .length > 0
  )
}

function filterSql(
  { workflow, state, search }: RunFilter,
  nowMs: number,
): { readonly ranges: readonly Range[]; readonly matches: string; readonly values: readonly string[] } {
  const { ranges, conditions } = selectionOf(state, nowMs)
  const parameters = new Parameters()
  const matches = [workflow === undefined ? '1 = 1' : `name = ${parameters.of(workflow)}`, ...conditions]

  // Unlike `like`, this has no wildcards to escape, and respects the case in every database.
  if (search !== undefined) matches.push(`replace(id, ${parameters.of(search)}, '') <> id`)
  return { ranges, matches: matches.join(' and '), values: parameters.values }
}

function unfinishedRuns(database: WorkflowDatabase, columns: string): string {
  return `(select ${columns} from ${database.table} ${byStateHint(database)} where state in ('live', 'parked', 'stuck') order by state, due_ms) as unfinished_runs`
}

function hasStateSql(state: RunFilter['state'], nowMs: number): string {
  const { ranges, conditions } = selectionOf(state, nowMs)
  return [`(${ranges.map((range) => isInRangeSql(range, nowMs)).join(' or ')})`, ...conditions].join(' and ')
}

function orderOf(range: Range): string {
  if (range === 'unexpected') return 'queue desc'
  return range === 'done' ? 'due_ms desc' : 'due_ms'
}

function isInRangeSql(range: Range, nowMs: number): string {
  if (range === 'unexpected') return hasFailedSinceSql(0)
  if (range === 'live') return `state = 'live' and due_ms >= ${nowMs - OVERDUE_MS}`
  return range === 'done' || range === 'parked' ? `state = '${range}'` : hasProblemSql(range, nowMs)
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
      return { ranges: ['overdue', 'live', 'parked'], conditions: ['outcome is null', `due_ms <= ${nowMs}`] }
    case 'perKey':
    case 'perSecond':
      return { ranges: ['parked'], conditions: [`${AWAITED_LIMIT} = '${state}'`] }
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
