// The statements with which a worker admits the runs of a workflow that has `perKey` or `perSecond`.
import { randomUUID } from 'node:crypto'
import { OWN_IDLE_MS, POSTGRES_BY_INDEX, postgresIdleLimit } from '../../sql/connection/index.ts'
import type { RunKey } from '../core/index.ts'
import { assignmentsOf } from './bulk-changes.ts'
import type { Query, WorkflowDatabase } from './database.ts'
import { BY_SEQ, byKey, RUN_SQL } from './dialects.ts'
import { admissionRowOf, insertLimitRow, timeOf } from './limit-rows.ts'
import { queryUnion } from './places.ts'
import { hasPrioritySql, ordinaryQueuesOf, priorityQueuesOf, type Version } from './queues.ts'
import { type ColumnValues, INDEXES, Parameters, RUN_COLUMNS, type RunRow, unindexed } from './table.ts'

/** A longer record is read by a second statement, which takes only as many as fit into `LONG_BYTES_MAX`. */
const SHORT_BYTES_MAX = 2_048
const LONG_BYTES_MAX = 8 * 1024 * 1024
/** Most rows that one statement moves, or whose long records it reads. */
const MOVED_MAX = 1_024
/** More than the error of any process's estimate of the database's time, in ms. */
const SOON_MS = 1_000

/** On PostgreSQL, a row of a page has its address, through which a write finds it sooner than through its key. */
type Addressed = RunKey & { readonly address?: string }

type WaitingRow = RunRow & { readonly priority_rank: unknown }

/** The place of a run in the index `order`. */
export type Position = Pick<WaitingRow, 'priority_rank' | 'seq' | 'id'>

/** A long record is null. */
type FoundRow = Omit<WaitingRow, 'record'> & { readonly record: string | null; readonly bytes: unknown }

/** The first runs of some queues. */
interface Page {
  readonly rows: readonly WaitingRow[]
  readonly hasMore: boolean
}

/** Runs of one workflow that get the same columns. */
type Move = readonly [rows: readonly RunKey[], columns: ColumnValues]

/** The transaction of an admission. All admissions of a workflow write one row, which on Galera also orders those of different nodes. */
export class AdmissionTransaction {
  readonly query: Query
  readonly #database: WorkflowDatabase
  #lastSeq: number

  private constructor(database: WorkflowDatabase, query: Query, lastSeq: number) {
    this.#database = database
    this.query = query
    this.#lastSeq = lastSeq
  }

  /** Undefined if another worker is admitting the runs of this workflow. `work` is repeated after a conflict. */
  static async run<Result>(
    database: WorkflowDatabase,
    name: string,
    work: (transaction: AdmissionTransaction) => Promise<Result>,
    signal: AbortSignal,
  ): Promise<Result | undefined> {
    const { table, dialect, clock } = database
    const sql = RUN_SQL[dialect]
    const key = admissionRowOf(name)
    const parameters = new Parameters()
    const isRow = sql.hasKey(table, parameters, [key])
    const settings =
      dialect === 'postgres'
        ? `, ${postgresIdleLimit(OWN_IDLE_MS)}, ${POSTGRES_BY_INDEX.replace('select ', '')}`
        : ''
    const lock = `select seq${settings} from ${table} where ${isRow} ${sql.lockOrSkip}`

    const attempt = (): Promise<Result | undefined> =>
      database.transaction(async (query) => {
        const [row] = await query<{ seq: unknown }>(lock, parameters.values)
        if (row === undefined) return undefined

        const transaction = new AdmissionTransaction(
          database,
          query,
          Math.max(Number(row.seq), clock.nowMs() * 1_000),
        )
        const result = await work(transaction)
        await query(
          `update ${table} set seq = ${transaction.nextSeq()}, due_ms = ${clock.nowMs()} where ${isRow}`,
          parameters.values,
        )
        return result
      }, signal)

    const result = await attempt()
    if (result !== undefined || (await timeOf(database, key, signal)) > 0) return result
    await insertLimitRow(database, key, { due_ms: clock.nowMs() }, signal)
    return attempt()
  }

  /** Returns a position behind all runs that were admitted before. */
  nextSeq(): number {
    return ++this.#lastSeq
  }

  /**
   * Changes only the columns of waiting runs, and not their records. It skips the rows that another process has locked, and returns
   * their ids. On PostgreSQL, those include the rows that have changed since they were read.
   */
  async move(queues: readonly string[], moves: readonly Move[]): Promise<ReadonlySet<string>> {
    const all = moves.flatMap(([rows, columns]) => rows.map((row) => ({ row, columns })))
    const missed = new Set<string>()
    const returns = this.#database.dialect === 'postgres'

    while (all.length > 0) {
      const wanted = all.splice(0, MOVED_MAX)
      for (const id of await this.#lockOrMiss(wanted.map(({ row }) => row))) missed.add(id)
      const some = wanted.filter(({ row }) => !missed.has(row.id))
      if (some.length === 0) continue

      const ids = new Map<ColumnValues, string[]>()
      for (const { row, columns } of some) ids.get(columns)?.push(row.id) ?? ids.set(columns, [row.id])

      const parameters = new Parameters()
      const assignments = assignmentsOf(
        parameters,
        [...ids].map(([columns, each]) => [each, columns]),
      )
      const parked = `stamp = ${parameters.of(randomUUID())}, state = case when state = 'stuck' then state else 'parked' end`
      const isWaiting = `owner is null and outcome is null and seq is not null and ${isIn(parameters, queues)}`
      const rows = some.map(({ row }) => row)
      const moved = await this.#update<RunKey>(
        parameters,
        rows,
        `${assignments}, ${parked}`,
        isWaiting,
        returns ? 'returning id' : '',
      )
      if (!returns || moved.length === rows.length) continue

      const movedIds = new Set(moved.map(({ id }) => id))
      for (const { id } of rows) if (!movedIds.has(id)) missed.add(id)
    }
    return missed
  }

  /** Lets workers claim runs that need no admission, or that only a claim can report. */
  release(queues: readonly string[], rows: readonly RunKey[]): Promise<void> {
    return this.#setSeq(queues, rows, 'null')
  }

  /** Orders runs whose starter has given them no `seq` by their due times. */
  number(queues: readonly string[], rows: readonly RunKey[]): Promise<void> {
    const nowMs = this.#database.clock.nowMs()
    return this.#setSeq(queues, rows, `1 + 1000 * case when due_ms < ${nowMs} then due_ms else ${nowMs} end`)
  }

  /** Moves a run whose record is damaged to an ordinary queue, so that it does not hold up its key. A claim reports it. */
  async evict(row: RunKey, queue: string): Promise<void> {
    const parameters = new Parameters()
    const assignments = `queue = ${parameters.of(queue)}, state = 'live', seq = null, priority_rank = 0, key_hash = null`
    await this.#update(parameters, [row], assignments, '1 = 1')
  }

  /** An update of MySQL cannot skip a row, which a repeated start locks until its transaction ends. Returns the ids of locked rows. */
  async #lockOrMiss(keys: readonly RunKey[]): Promise<readonly string[]> {
    const { table, dialect } = this.#database
    if (dialect !== 'mysql') return []

    const sql = RUN_SQL[dialect]
    const parameters = new Parameters()
    const text = `select id from ${table} ${sql.using('primary')} where ${sql.hasKey(table, parameters, keys)} limit ${keys.length} ${sql.lockOrSkip}`
    const locked = new Set((await this.query<RunKey>(text, parameters.values)).map(({ id }) => id))
    return keys.map(({ id }) => id).filter((id) => !locked.has(id))
  }

  async #setSeq(queues: readonly string[], rows: readonly RunKey[], seq: string): Promise<void> {
    for (let from = 0; from < rows.length; from += MOVED_MAX) {
      const parameters = new Parameters()
      await this.#update(
        parameters,
        rows.slice(from, from + MOVED_MAX),
        `seq = ${seq}`,
        isIn(parameters, queues),
      )
    }
  }

  #update<Row>(
    parameters: Parameters,
    keys: readonly Addressed[],
    assignments: string,
    condition: string,
    suffix = '',
  ): Promise<readonly Row[]> {
    const { table, dialect } = this.#database
    const sql = RUN_SQL[dialect]

    // The transaction has a lock, and so an id, which keeps a vacuum from giving an address to another row.
    const addresses = (): string => parameters.of(`{${keys.map(({ address }) => `"${address}"`)}}`)
    const isRow = keys[0]?.address
      ? `ctid = any (array(select ctid from ${table} where ctid = any (${addresses()}::text::tid[]) ${sql.lockOrSkip}))`
      : sql.hasKey(table, parameters, keys)
    const where = `${isRow} and ${unindexed(condition)}`
    return this.query(
      `update ${table} ${sql.using('primary')} set ${assignments} where ${where} ${suffix}`,
      parameters.values,
    )
  }
}

/** True if any of the queues has a run with a `seq`. */
export async function hasUnadmitted(
  database: WorkflowDatabase,
  queues: readonly string[],
  signal: AbortSignal,
): Promise<boolean> {
  const parameters = new Parameters()
  const parts = queues.map(
    (queue) => `select id from ${bySeq(database, `queue = ${parameters.of(queue)}`)} limit 1`,
  )
  return (await queryUnion(database.rangeQuery(signal), 'id', parts, parameters)).length > 0
}

/**
 * Reads up to `size` runs that wait for their admission, in the order of their starts. One statement reads all queues that have any, so no
 * run is missed that was started before another of the page. It leaves out the runs whose delays are far from over.
 */
export async function readUnadmitted(
  database: WorkflowDatabase,
  query: Query,
  versions: readonly Version[],
  size: number,
  isNumbered = false,
): Promise<Page> {
  const condition = isNumbered ? ' and priority_rank = 0 and seq > 0' : ''
  const inQueue = (queue: string) => (parameters: Parameters) =>
    `${bySeq(database, `queue = ${parameters.of(queue)}${condition}`)} limit ${size}`
  const withPriority = (version: Version) => (parameters: Parameters) =>
    `${bySeq(database, hasPrioritySql(parameters, version), `queue, ${BY_SEQ}`)} limit 1`

  const ordinary = versions.flatMap(ordinaryQueuesOf)
  let found = await readParts(database, query, [...ordinary.map(inQueue), ...versions.map(withPriority)])
  if (found.some(({ queue }) => !ordinary.includes(String(queue))))
    found = await readParts(
      database,
      query,
      [...ordinary, ...versions.flatMap(priorityQueuesOf)].map(inQueue),
    )

  // Only a delayed run has a `seq` that lies as far ahead as its due time.
  const soonMs = database.clock.nowMs() + SOON_MS
  const isDelayed = ({ due_ms: dueMs, seq }: FoundRow): boolean =>
    Number(dueMs) > soonMs && Number(seq) >= Number(dueMs) * 1_000
  const near = found.filter((row) => !isDelayed(row)).sort((a, b) => Number(a.seq) - Number(b.seq))
  return pageOf(database, query, near, size)
}

/** Reads up to `size` runs of a queue that waits for a limit, in the order of its claims. */
export async function readWaiting(
  database: WorkflowDatabase,
  query: Query,
  queue: string,
  size: number,
  after?: Position,
): Promise<Page> {
  const where = (condition: (parameters: Parameters) => string) => (parameters: Parameters) =>
    `${bySeq(database, `queue = ${parameters.of(queue)} and ${condition(parameters)}`)} limit ${size}`
  const rank = Number(after?.priority_rank)
  const seq = Number(after?.seq)
  const parts = after
    ? [
        where(
          (parameters) =>
            `priority_rank = ${rank} and seq >= ${seq} and ${unindexed(`seq > ${seq} or id > ${parameters.of(after.id)}`)}`,
        ),
        where(() => `priority_rank > ${rank}`),
      ]
    : [where(() => '1 = 1')]

  const found = (await readParts(database, query, parts)).toSorted(
    (a, b) => Number(a.priority_rank) - Number(b.priority_rank) || Number(a.seq) - Number(b.seq),
  )
  return pageOf(database, query, found, size)
}

/** Each part writes the text after `from`. */
function readParts(
  database: WorkflowDatabase,
  query: Query,
  parts: readonly ((parameters: Parameters) => string)[],
): Promise<readonly FoundRow[]> {
  const { recordBytes } = RUN_SQL[database.dialect]
  const columns = RUN_COLUMNS.replace(
    'record',
    `priority_rank, ${recordBytes} as bytes, case when ${recordBytes} <= ${SHORT_BYTES_MAX} then record end as record`,
  )
  const hasAddress = database.dialect === 'postgres'
  const parameters = new Parameters()
  return queryUnion(
    query,
    `${RUN_COLUMNS}, priority_rank, bytes${hasAddress ? ', address' : ''}`,
    parts.map(
      (part) => `select ${columns}${hasAddress ? ', ctid::text as address' : ''} from ${part(parameters)}`,
    ),
    parameters,
  )
}

/** Takes the first `size` rows, and fewer if their records are long. */
async function pageOf(
  database: WorkflowDatabase,
  query: Query,
  found: readonly FoundRow[],
  size: number,
): Promise<Page> {
  const rows: FoundRow[] = []
  const long: FoundRow[] = []
  let longBytes = 0
  for (const row of found) {
    if (rows.length === size || longBytes >= LONG_BYTES_MAX || long.length === MOVED_MAX) break
    rows.push(row)
    if (row.record !== null) continue
    long.push(row)
    longBytes += Number(row.bytes)
  }

  const records = await readRecords(database, query, long)
  return {
    rows: rows.map((row) =>
      row.record === null ? { ...row, record: records.get(row.id) ?? '' } : (row as WaitingRow),
    ),
    hasMore: rows.length === size || rows.length < found.length,
  }
}

async function readRecords(
  database: WorkflowDatabase,
  query: Query,
  keys: readonly RunKey[],
): Promise<ReadonlyMap<string, string>> {
  if (keys.length === 0) return new Map()
  const { source, values } = byKey(database, keys)
  const rows = await query<{ id: string; record: string }>(
    `select id, record from ${source} limit ${keys.length}`,
    values,
  )
  return new Map(rows.map(({ id, record }) => [id, record]))
}

function bySeq({ dialect, table }: WorkflowDatabase, condition: string, order: string = BY_SEQ): string {
  return `${table} ${RUN_SQL[dialect].using(INDEXES.order.name)} where ${condition} and seq is not null order by ${order}`
}

function isIn(parameters: Parameters, queues: readonly string[]): string {
  return `queue in (${queues.map((queue) => parameters.of(queue))})`
}
