// The table `fenbu_workflow`, and the conversion between its rows and runs.

import { createHash } from 'node:crypto'
import type { SqlDialect } from '../../platform/engines/index.ts'
import type { ModuleTables } from '../../platform/sql/index.ts'
import { indexed, inEachDialect } from '../../platform/sql/index.ts'
import { TABLE_SQL } from '../../platform/sql/internal.ts'
import {
  awaitedLimitOf,
  formatOf,
  heldPlaceOf,
  isParked,
  mutexOf,
  RECORD_FORMATS,
  type Run,
  type RunKey,
  type RunRecord,
  reportedFailureMs,
  runLabel,
  stateOf,
  workflowError,
} from '../core/index.ts'

export const TABLE = 'fenbu_workflow'
/** The beginning of the values of `throttledQueueOf`. */
export const THROTTLED = 'throttled'
/** Number of queues that a worker polls for each definition. */
export const QUEUES_PER_DEFINITION: number = RECORD_FORMATS.length + 1

/** Most rows of one statement, and the length of their inputs from which it takes no further one. */
export const ROWS_MAX = 128
const INPUT_LENGTH_MAX = 512 * 1024

/** The table as `fenbu schema` prints and creates it. */
export const WORKFLOW_TABLES: ModuleTables = inEachDialect((dialect) => [
  indexed(dialect, TABLE, columnsOf(dialect), 'state, due_ms'),
])

/** The unique constraint is the index in which workers find due runs. The id only makes it unique. */
function columnsOf(dialect: SqlDialect): string {
  const { key, text } = TABLE_SQL[dialect].types
  return `name ${key} not null, id ${key} not null, version integer not null, format integer not null,
  state ${key} not null, outcome ${key}, queue ${key}, due_ms bigint not null, owner ${key}, stamp ${key} not null,
  takeovers integer not null, mutex ${key} unique, record ${text} not null, primary key (name, id), unique (queue, due_ms, id)`
}

/** The columns of a `RunRow`. */
export const RUN_COLUMNS = 'name, id, version, format, due_ms, owner, stamp, takeovers, record'

/** Clients return numbers as numbers, strings or objects of their own. */
export interface RunRow extends RunKey {
  readonly version: unknown
  readonly format: unknown
  readonly due_ms: unknown
  readonly owner: string | null
  readonly stamp: string
  readonly takeovers: unknown
  readonly record: string
}

/** Throws `WORKFLOW_RECORD_UNREADABLE`. */
export function runOf(row: RunRow): Run {
  return {
    name: row.name,
    id: row.id,
    version: Number(row.version),
    dueMs: Number(row.due_ms),
    owner: row.owner ?? undefined,
    stamp: row.stamp,
    takeovers: Number(row.takeovers),
    record: recordOf(row),
  }
}

export type ColumnValues = Readonly<Record<string, string | number | undefined>>

/** The new values of a row's columns, which replace the old ones if its stamp is still `expected`. */
export interface RowUpdate {
  readonly key: RunKey
  readonly columns: ColumnValues & { readonly stamp: string }
  readonly expected: string
}

/** The columns that a write replaces. `state`, `outcome`, `queue` and `mutex` repeat parts of the record for the sake of queries. */
export function changingColumnsOf(run: Run): RowUpdate['columns'] {
  const format = formatOf(run.record)
  const place = heldPlaceOf(run.record)
  return {
    version: run.version,
    format,
    state: isParked(run) && !run.record.problem ? 'parked' : stateOf(run.record),
    outcome: run.record.outcome?.type,
    queue: run.record.endedMs === undefined ? unfinishedQueueOf(run, format) : failureKeyOf(run),
    due_ms: run.dueMs,
    owner: run.owner,
    stamp: run.stamp,
    takeovers: run.takeovers,
    mutex: place ? placeMutexOf(keyHashOf(run.name, place.key), place.index) : mutexOf(run),
    record: asciiJsonOf(run.record),
  }
}

/** The statement that inserts at least one run, with its parameters. */
export function insertOf(table: string, runs: readonly Run[]): readonly [string, readonly string[]] {
  return insertOfRows(
    table,
    runs.map((run) => ({ name: run.name, id: run.id, ...changingColumnsOf(run) })),
  )
}

export function insertOfRows(
  table: string,
  rows: readonly ColumnValues[],
): readonly [string, readonly string[]] {
  const parameters = new Parameters()
  const tuples = rows.map((row) => `(${Object.values(row).map((value) => parameters.of(value))})`)
  return [`insert into ${table} (${Object.keys(rows[0] ?? {})}) values ${tuples}`, parameters.values]
}

/** Divides new runs among statements. */
export function* batchesOf(runs: readonly Run[]): Generator<readonly Run[]> {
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

/**
 * The column `queue` of an unfinished run. It holds all that a worker must know to execute the run, so a worker reads only its own
 * ranges of the index, however many other runs are due.
 */
export function queueOf({ name, version }: Pick<Run, 'name' | 'version'>, format: number): string {
  return `${format} ${version} ${name}`
}

/** The column `queue` of the runs that wait for `perSecond`. */
export function throttledQueueOf({ name, version }: Pick<Run, 'name' | 'version'>): string {
  return `${THROTTLED} ${version} ${name}`
}

/** Stands for a key of `perKey` in the columns, which could not hold it together with the name. */
export function keyHashOf(name: string, key: string): string {
  return createHash('sha256').update(`${name}\0${key}`).digest('base64url')
}

/** The column `queue` of the runs that wait for a place. No worker polls it. */
export function parkedQueueOf(keyHash: string): string {
  return `parked ${keyHash}`
}

/** The column `mutex` of the run that has a place. Its unique index enforces the limit. */
export function placeMutexOf(keyHash: string, index: number): string {
  return `place ${keyHash} ${index}`
}

function unfinishedQueueOf(run: Run, format: number): string {
  const { place } = run.record
  const limit = awaitedLimitOf(run.record)
  if (limit === 'perSecond') return throttledQueueOf(run)
  return place && limit === 'perKey' ? parkedQueueOf(keyHashOf(run.name, place.key)) : queueOf(run, format)
}

/** The condition for the runs with a `reportedFailureMs` from `sinceMs` on. It is one range of the index on `queue`. */
export function hasFailedSinceSql(sinceMs: number): string {
  return `queue >= '${failurePrefix(sinceMs)}' and queue < '${failurePrefix(Number.MAX_SAFE_INTEGER)}'`
}

/** The column `queue` of a finished run. No worker polls such a value, and the name keeps the index unique. */
function failureKeyOf({ name, record }: Run): string | undefined {
  const failedMs = reportedFailureMs(record)
  return failedMs === undefined ? undefined : `${failurePrefix(failedMs)} of ${name}`
}

function failurePrefix(timeMs: number): string {
  return `failed ${String(timeMs).padStart(16, '0')}`
}

/**
 * Hides a condition from the planner, so that the other conditions of the query decide on the index. PostgreSQL assumes that `<>`
 * holds for nearly every row. If it expected few, it would read and sort a whole range instead of stopping at the limit.
 */
export function unindexed(condition: string): string {
  return `case when ${condition} then 1 else 0 end <> 0`
}

/** A text that identifies a run within this process. */
export function keyOf({ name, id }: RunKey): string {
  return `${name}\0${id}`
}

/** Collects the parameters of a statement while its text is written. */
export class Parameters {
  readonly values: string[] = []

  /** Numbers and nulls become literals, because the ORMs disagree on how to bind them. */
  of(value: string | number | undefined): string {
    if (typeof value === 'string') return `$${this.values.push(value)}`
    return value === undefined ? 'null' : String(value)
  }

  /** The condition for the rows with these keys. */
  isAnyOf(keys: readonly RunKey[]): string {
    const conditions = [...new Set(keys.map(({ name }) => name))].map((name) => {
      const ids = keys.filter((key) => key.name === name)
      return `name = ${this.of(name)} and id in (${ids.map(({ id }) => this.of(id))})`
    })
    return `(${conditions.join(' or ') || '1 = 0'})`
  }
}

function recordOf(row: RunRow): RunRecord {
  if (!RECORD_FORMATS.includes(Number(row.format))) {
    const text = `${runLabel(row)} has the format ${row.format}, and this version of fenbu reads 1 to ${RECORD_FORMATS.at(-1)}: upgrade it`
    throw workflowError('WORKFLOW_RECORD_UNREADABLE', text)
  }
  try {
    const record = JSON.parse(row.record) as RunRecord
    if (Array.isArray(record.journal) && Array.isArray(record.signals)) return record
    throw new Error('it lacks its journal or its signals')
  } catch (cause) {
    const text = `${runLabel(row)} has an invalid record: restore or delete its row in ${TABLE}`
    throw workflowError('WORKFLOW_RECORD_UNREADABLE', text, { cause })
  }
}

/** An error message with any character can then be stored, whatever the encoding of the database. */
function asciiJsonOf(record: RunRecord): string {
  const escaped = (unit: string): string => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`
  const json = JSON.stringify(record)
  return Buffer.byteLength(json) === json.length ? json : json.replace(/[\u0080-\uffff]/g, escaped)
}
