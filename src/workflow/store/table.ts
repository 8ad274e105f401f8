// The table `fenbu_workflow`, and the conversion between its rows and runs.

import { createHash } from 'node:crypto'
import type { SqlDialect } from '../../platform/engines/index.ts'
import type { AddedIndex, ModuleTables } from '../../sql/index.ts'
import { indexed, inEachDialect, MYSQL_NOW_US, STATEMENT_US } from '../../sql/index.ts'
import { TABLE_SQL } from '../../sql/internal.ts'
import {
  hasExpired,
  isParked,
  mutexOf,
  pendingDeadlineOf,
  RECORD_FORMAT,
  RECORD_FORMATS,
  type Run,
  type RunKey,
  type RunRecord,
  reportedFailureMs,
  runLabel,
  stateOf,
  workflowError,
} from '../core/index.ts'
import type { DatabaseClock } from './clock.ts'
import { postgresRowsOf } from './column-lists.ts'
import { priorityQueueOf, queueOf } from './queues.ts'

export const TABLE = 'fenbu_workflow'

/** Most rows of one statement, and the length of their values from which it takes no further one. */
export const ROWS_MAX = 128
export const LENGTH_MAX: number = 512 * 1024

/** The indexes that hold only the runs which need them. docs/internals/workflows.md names the queries of each. */
export const INDEXES: Readonly<Record<'order' | 'key' | 'deadline', AddedIndex>> = {
  order: {
    name: `${TABLE}_order`,
    columns: 'queue, priority_rank, seq, id',
    where: 'queue is not null and seq is not null',
  },
  key: { name: `${TABLE}_key`, columns: 'name, key_hash, seq, id', where: 'key_hash is not null' },
  deadline: { name: `${TABLE}_deadline`, columns: 'deadline_ms', where: 'deadline_ms is not null' },
}

/** On PostgreSQL, these keep finished runs out of the two unique indexes. SQLite cannot drop a constraint. */
const POSTGRES_INDEXES: readonly AddedIndex[] = [
  {
    name: `${TABLE}_due`,
    columns: 'queue, due_ms, id',
    where: 'queue is not null',
    replaces: `${TABLE}_queue_due_ms_id_key`,
  },
  { name: `${TABLE}_mutex`, columns: 'mutex', where: 'mutex is not null', replaces: `${TABLE}_mutex_key` },
]

/** The table as `fenbu schema` prints and creates it. */
export const WORKFLOW_TABLES: ModuleTables = inEachDialect((dialect) => {
  const { key, text } = TABLE_SQL[dialect].types
  const isPostgres = dialect === 'postgres'
  const columns = `name ${key} not null, id ${key} not null, version integer not null, format integer not null,
  state ${key} not null, outcome ${key}, queue ${key}, due_ms bigint not null, owner ${key}, stamp ${key} not null,
  takeovers integer not null, mutex ${key}${isPostgres ? '' : ' unique'}, record ${text} not null`

  const upgrade = {
    release: '0.7.0',
    columns: [
      // The default marks the rows that were stored before the column, so that an admission finds them.
      'seq bigint default 0',
      'priority_rank integer not null default 0',
      `run_key ${text}`,
      `key_hash ${dialect === 'mysql' ? 'varbinary(64)' : 'text'}`,
      'deadline_ms bigint',
      `recent_permits ${text}`,
    ],
    indexes: [...Object.values(INDEXES), ...(isPostgres ? POSTGRES_INDEXES : [])],
  }

  // Workers find due runs in the index of the unique constraint. The id only makes it unique.
  const keys = ['primary key (name, id)', ...(isPostgres ? [] : ['unique (queue, due_ms, id)'])]
  return [indexed(dialect, TABLE, columns, 'state, due_ms', { upgrades: [upgrade], keys })]
})

/** The columns of a `RunRow`. */
export const RUN_COLUMNS =
  'name, id, version, format, state, queue, due_ms, owner, stamp, takeovers, seq, run_key, record'

/** Clients return numbers as numbers, strings or objects of their own. */
export interface RunRow extends RunKey {
  readonly version: unknown
  readonly format: unknown
  readonly state: string
  readonly queue: string | null
  readonly due_ms: unknown
  readonly owner: string | null
  readonly stamp: string
  readonly takeovers: unknown
  readonly seq: unknown
  readonly run_key: string | null
  readonly record: string
}

/** Throws `WORKFLOW_RECORD_UNREADABLE`. */
export function runOf(row: RunRow): Run {
  const record = recordOf(row)

  // The migration gives the default of `seq` to claimed and cancelled runs too.
  const isWaiting = row.owner === null && record.outcome === undefined
  const waitsFor = isWaiting ? waitsForOf(row) : undefined
  const run: Run = {
    name: row.name,
    id: row.id,
    version: Number(row.version),
    dueMs: Number(row.due_ms),
    owner: row.owner ?? undefined,
    stamp: row.stamp,
    takeovers: Number(row.takeovers),
    seq: isWaiting && row.seq !== null ? Number(row.seq) : undefined,
    waitsFor,
    key: waitsFor === 'perKey' ? JSON.parse(String(row.run_key)) : undefined,
    record,
  }
  return Number(row.format) === 3 ? withPresentWait(run, isWaiting) : run
}

/** Undefined for a damaged row, which must not affect other runs. */
export function readableRunOf(row: RunRow): Run | undefined {
  try {
    return runOf(row)
  } catch {
    return undefined
  }
}

function waitsForOf({ queue, state }: RunRow): Run['waitsFor'] {
  if (queue?.startsWith('keyed ')) return 'perKey'
  if (!queue?.startsWith('admitted ')) return undefined
  return state === 'live' ? 'worker' : 'perSecond'
}

/** A record of format 3 may hold its wait itself, as `isThrottled` or as a place without an index. Its due time then orders it. */
function withPresentWait(run: Run, isWaiting: boolean): Run {
  const { isThrottled, ...rest }: RunRecord & { readonly isThrottled?: true } = run.record
  const key = rest.place?.index === undefined ? rest.place?.key : undefined
  if (!isThrottled && key === undefined) return run

  const record = key === undefined ? rest : { ...rest, place: undefined }
  if (!isWaiting) return { ...run, record }
  return { ...run, record, key, seq: run.dueMs * 1_000, waitsFor: key === undefined ? 'perSecond' : 'perKey' }
}

export type ColumnValues = Readonly<Record<string, string | number | undefined>>

/** The new values of a row's columns, which replace the old ones if its stamp is still `expected`. */
export interface RowUpdate {
  readonly key: RunKey
  readonly columns: ColumnValues & { readonly stamp: string; readonly record: string }
  readonly expected: string
}

/** The columns that a write replaces. `state`, `outcome`, `queue`, `mutex` and `deadline_ms` repeat parts of the record for the sake of queries. */
export function changingColumnsOf(run: Run): RowUpdate['columns'] {
  const { place } = run.record
  const { run_key, key_hash } = keyColumnsOf(run.name, run.key)
  return {
    version: run.version,
    format: RECORD_FORMAT,
    state: isParked(run) && !run.record.problem ? 'parked' : stateOf(run.record),
    outcome: run.record.outcome?.type,
    queue: run.record.endedMs === undefined ? unfinishedQueueOf(run) : failureKeyOf(run),
    due_ms: run.dueMs,
    owner: run.owner,
    stamp: run.stamp,
    takeovers: run.takeovers,
    mutex: place ? placeMutexOf(keyHashOf(run.name, place.key), place.index) : mutexOf(run),
    seq: run.seq,
    priority_rank: run.waitsFor === undefined || run.waitsFor === 'perKey' ? 0 : rankOf(run),
    run_key,
    key_hash,
    deadline_ms: pendingDeadlineOf(run.record),
    record: asciiJsonOf(run.record),
  }
}

/** The column `priority_rank` of a run in the queue `admitted`. In all other queues it is 0. */
export function rankOf({ record: { priority = 0 } }: Run): number {
  return 0 - priority
}

/** The columns of a run that waits for a place of this key. */
export function keyColumnsOf(name: string, key: string | undefined): ColumnValues {
  return { run_key: key && asciiJsonOf(key), key_hash: key && keyHashOf(name, key) }
}

/** All columns of a new run. */
export function columnsOf(run: Run): ColumnValues & RowUpdate['columns'] {
  return Object.assign(changingColumnsOf(run), { name: run.name, id: run.id })
}

/** The database for which a statement is written. */
interface Target {
  readonly table: string
  readonly dialect: SqlDialect
  readonly clock: DatabaseClock
}

/** The statement that inserts at least one run, with its parameters. Those without a `seq` yet get one in their order. */
export function insertOf(database: Target, runs: readonly Run[]): readonly [string, readonly string[]] {
  const { table, dialect } = database
  const parameters = new Parameters()
  const rows = runs.map(columnsOf)
  const into = `insert into ${table} (${Object.keys(rows[0] ?? {})})`
  if (dialect === 'postgres' && runs.length > 1 && runs.every(({ seq }) => seq !== 0)) {
    const { source, columns } = postgresRowsOf(parameters, rows)
    return [`${into} select ${Object.values(columns)} from ${source}`, parameters.values]
  }

  const nowUs = nextSeqSql(database, runs.length)
  const tuples = rows.map(
    (row, index) =>
      `(${Object.entries(row).map(([column, value]) => (column === 'seq' && value === 0 ? `${nowUs} + ${index}` : parameters.of(value)))})`,
  )
  return [`${into} values ${tuples}`, parameters.values]
}

let nextLocalSeq = 0

/**
 * The expression for the first of `count` values of `seq`: the database's time in microseconds. Storing a run takes longer than
 * one, so a start that follows an awaited one gets a higher value, in whichever process.
 */
export function nextSeqSql({ dialect, clock }: Target, count: number): string {
  const nowUs =
    { postgres: STATEMENT_US, mysql: MYSQL_NOW_US, sqlite: undefined }[dialect] ?? nextLocalSeqs(count)
  return clock.leadMs > 0 ? `${nowUs} + ${clock.leadMs * 1_000}` : nowUs
}

function nextLocalSeqs(count: number): string {
  // SQLite's clock has only milliseconds, but it is that of this machine. The precise time drifts when that clock is set.
  const coarseUs = Date.now() * 1_000
  const preciseUs = Math.floor((performance.timeOrigin + performance.now()) * 1_000)
  const first = Math.max(nextLocalSeq, coarseUs, Math.min(preciseUs, coarseUs + 999))
  nextLocalSeq = first + count
  return String(first)
}

/** Divides new runs among statements. */
export function batchesOf(runs: readonly Run[], rowsMax: number = ROWS_MAX): Generator<readonly Run[]> {
  return chunksOf(runs, rowsMax, ({ record }) => record.input.length)
}

export function* chunksOf<Row>(
  rows: readonly Row[],
  rowsMax: number,
  lengthOf: (row: Row) => number,
): Generator<readonly Row[]> {
  let chunk: Row[] = []
  let length = 0
  for (const row of rows) {
    chunk.push(row)
    length += lengthOf(row)
    if (chunk.length < rowsMax && length < LENGTH_MAX) continue
    yield chunk
    chunk = []
    length = 0
  }
  if (chunk.length > 0) yield chunk
}

/** Stands for a key of `perKey` in the columns, which could not hold it together with the name. */
export function keyHashOf(name: string, key: string): string {
  return createHash('sha256').update(`${name}\0${key}`).digest('base64url')
}

/** The column `mutex` of the run that has a place. Its unique index enforces the limit. */
export function placeMutexOf(keyHash: string, index: number): string {
  return `place ${keyHash} ${index}`
}

/** The column `queue` of an unfinished run. */
export function unfinishedQueueOf(run: Run): string {
  if (run.waitsFor) return queueOf(run, run.waitsFor === 'perKey' ? 'keyed' : 'admitted')
  if (hasExpired(run.record)) return queueOf(run, 'expired')
  return run.record.priority ? priorityQueueOf(run, run.record.priority) : queueOf(run, RECORD_FORMAT)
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
    const text = `${runLabel(row)} has the format ${row.format}, and this version of fenbu reads 1 to ${RECORD_FORMAT}: upgrade it`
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
function asciiJsonOf(value: RunRecord | string): string {
  const escaped = (unit: string): string => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`
  const json = JSON.stringify(value)
  return Buffer.byteLength(json) === json.length ? json : json.replace(/[\u0080-\uffff]/g, escaped)
}
