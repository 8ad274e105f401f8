// The ways in which the databases differ when they find and write a run.

import type { SqlDialect } from '../../platform/engines/index.ts'
import { writeResultOf } from '../../sql/clients/internal.ts'
import {
  classifySqlError,
  OWN_IDLE_MS,
  POSTGRES_ON_DISK,
  postgresIdleLimit,
} from '../../sql/connection/index.ts'
import { UNLOCKED as MYSQL_UNLOCKED, TABLE_SQL } from '../../sql/internal.ts'
import type { RunKey, Write } from '../core/index.ts'
import type { Query, WorkflowDatabase } from './database.ts'
import {
  changingColumnsOf,
  INDEXES,
  Parameters,
  ROWS_MAX,
  type RowUpdate,
  RUN_COLUMNS,
  type RunRow,
  unindexed,
} from './table.ts'

export interface RunSql {
  /** Suffix of a query that locks its rows and skips locked ones. A standby refuses it. */
  readonly lockOrSkip: string
  /** Suffix of a query in the application's transaction that must see the row with which an insert has just collided. */
  readonly readLatest: string
  /** Suffix of a query in a transaction that then replaces the row. With a lock, PostgreSQL could miss a row whose `ctid` changes. */
  readonly readToReplace: string
  /** The select list that reads a run with a lock. On PostgreSQL it sets the idle limit with every client. */
  readonly lockedColumns: string
  /** The expression that joins numbers with spaces. */
  joined(numbers: readonly string[]): string
  /** The hint that makes a statement use an index, or the primary key. PostgreSQL has none. */
  using(index: string): string
  /** The expression for the size of the column `record`, which need not read it. */
  readonly recordBytes: string
  /** Most runs that one statement of `startAll` inserts. */
  readonly startedMax: number
  /** Most subqueries in one statement of a poll. Default: no limit. */
  readonly lookupsMax?: number
  /** The condition that finds the rows with these keys through the primary key. There is at least one key. */
  hasKey(table: string, parameters: Parameters, keys: readonly RunKey[]): string
  /** Whether the function of that name sends one statement, and so needs no transaction. */
  isOneStatement(operation: 'replace' | 'claim', database: WorkflowDatabase): boolean
  /** Runs an `insert` of `count` rows. False if a primary key or a mutex exists; MySQL then inserts none of the others. */
  insert(query: Query, text: string, values: readonly string[], count?: number): Promise<boolean>
  /**
   * False if the row no longer has the expected stamp. The row stays locked until the commit, so no worker can take it over.
   * PostgreSQL therefore rolls back if the commit does not arrive within `commitMs`. MySQL keeps the transaction's idle limit.
   */
  replace(query: Query, table: string, update: RowUpdate, commitMs?: number): Promise<boolean>
  /** Updates and returns the earliest due rows that no other transaction has locked. */
  claim(query: Query, table: string, claim: ClaimSql): Promise<readonly RunRow[]>
  /** Deletes a batch of the rows in a state that were due before a time. True if more may be left. */
  removeExpired(
    database: WorkflowDatabase,
    state: string,
    beforeMs: number,
    signal: AbortSignal,
  ): Promise<boolean>
}

export interface ClaimSql {
  readonly parameters: Parameters
  readonly isInQueue: string
  /** The further condition, apart from the due time. */
  readonly isClaimable: string
  /** The condition that is checked only for the first runs of the queue, because very many may fail it. */
  readonly isEligible: string
  /** True if the runs are taken in the order of the column `seq`, and not of their due times. */
  readonly isBySeq: boolean
  readonly assignments: string
  readonly limit: number
  /** Number of further runs, which must meet `mayWait`. It is 0 on SQLite. */
  readonly ahead: number
}

/** The order of the runs of one queue in the index `order`. */
export const BY_SEQ = 'priority_rank, seq, id'

/** Number of further candidates, which replace those that other workers claim at the same time. */
const SPARE_CANDIDATES = 64
/** Largest record of a run that is claimed ahead, in bytes. */
const AHEAD_BYTES_MAX = 8 * 1024
/** Most expired rows that one statement deletes. */
const REMOVED_MAX = 1_000

/** MySQL has no `update … returning`, and not every ORM passes on the number of changed rows. */
const MYSQL: RunSql = {
  lockOrSkip: MYSQL_UNLOCKED,
  readLatest: 'lock in share mode',
  readToReplace: 'for update',
  lockedColumns: RUN_COLUMNS,
  joined: (numbers) => `concat_ws(' ', ${numbers})`,
  using: (index) => `force index (${index})`,
  recordBytes: 'length(record)',
  // The time of a statement grows faster than the number of its subqueries, above all on MariaDB.
  lookupsMax: 200,
  startedMax: 500,
  hasKey: hasPlainKey,
  removeExpired,
  // After an update that has committed by itself, a read of the stamp would race with other writers.
  isOneStatement: (operation, { local }) => operation === 'replace' && local.countsRows,

  async insert(query, text, values) {
    try {
      await query(text, values)
      return true
    } catch (error) {
      if (classifySqlError('mysql', error) === 'duplicate-key') return false
      throw error
    }
  },

  async replace(query, table, update) {
    const { key, columns } = update
    const written = writeResultOf(await query(...updateOf(hasPlainKey, table, update, '')))
    if (written) return written.count > 0

    const rows = await query(`select stamp from ${table} where name = $1 and id = $2 and stamp = $3`, [
      key.name,
      key.id,
      columns.stamp,
    ])
    return rows.length > 0
  },

  /** InnoDB locks every row and gap that a locking read scans. So a plain read finds the rows, which are then locked by key. */
  async claim(query, table, claim) {
    const { parameters, isInQueue, isClaimable, isEligible, isBySeq, assignments, ahead } = claim
    const limit = claim.limit + ahead
    const isDue = `${isInQueue} and ${isClaimable} and ${isEligible}`
    const { values } = parameters
    const primary = `${table} force index (primary)`
    const [hint, order] = isBySeq ? [MYSQL.using(INDEXES.order.name), BY_SEQ] : ['', 'due_ms, id']
    const count = candidatesOf(claim)
    const earliest = `select name, id from (select name, id, due_ms, priority_rank, seq from ${table} ${hint}
  where ${isInQueue} and ${isClaimable} order by ${order} limit ${count}) as earliest where ${isEligible} order by ${order} limit ${count}`
    const candidates = [...(await query<RunKey>(earliest, values))]

    const locked: RunKey[] = []
    let forSlots = 0
    while (candidates.length > 0 && locked.length < limit) {
      const isNext = parameters.isAnyOf(candidates.splice(0, limit - locked.length))
      const lock = `select name, id, case when ${mayWait(MYSQL)} then 1 else 0 end as may_wait from ${primary} where ${isNext} and ${isDue} limit ${limit} ${MYSQL_UNLOCKED}`
      const rows = await query<RunKey & { readonly may_wait: unknown }>(lock, values)
      const taken = rows.filter((row) => Number(row.may_wait) === 1 || forSlots++ < claim.limit)
      locked.push(...taken)
      if (taken.length < rows.length) break
    }
    if (locked.length === 0) return []

    const isLocked = parameters.isAnyOf(locked)
    await query(`update ${primary} set ${assignments} where ${isLocked}`, values)
    return query(`select ${RUN_COLUMNS} from ${primary} where ${isLocked} limit ${limit}`, values)
  },
}

/**
 * After a vacuum that has found no rows, PostgreSQL rates a scan of any whole index as cheap as a lookup. `id` and `due_ms` are each
 * in two indexes, so these statements give the planner only conditions that begin with the first column of the right one.
 * A `ctid` identifies a row, because the unique indexes have no common column by which the table could be partitioned.
 */
const POSTGRES: RunSql = {
  ...withReturning(hasPostgresKey, postgresWritten),
  using: () => '',
  recordBytes: 'octet_length(record)',
  startedMax: 2_000,
  lockOrSkip: 'for update skip locked',
  lockedColumns: `${RUN_COLUMNS}, ${postgresWritten(OWN_IDLE_MS)}`,

  claim: (query, table, claim) => query(postgresClaimOf(table, claim), claim.parameters.values),

  async removeExpired(database, state, beforeMs, signal) {
    const text = `delete from ${database.table} where ctid = any (array(
  select ctid from ${database.table} where state = '${state}' and due_ms < ${beforeMs} order by due_ms limit ${REMOVED_MAX} for update skip locked
)) returning 'yes' as removed`
    return (await database.queryRange(text, [], signal)).length === REMOVED_MAX
  },
}

const SQLITE: RunSql = {
  ...withReturning(hasPlainKey, () => 'stamp'),
  using: (index) => (index === 'primary' ? '' : `indexed by ${index}`),
  recordBytes: 'length(record)',
  // Its drivers block the event loop during a statement.
  startedMax: ROWS_MAX,
  lockOrSkip: '',
  removeExpired,

  /** With the statistics of a nearly empty table, `rowid in (…)` would scan the table, and so would this range without `unlikely`. */
  claim(query, table, { parameters, isInQueue, isClaimable, isEligible, isBySeq, assignments, limit }) {
    const [hint, order] = isBySeq ? [SQLITE.using(INDEXES.order.name), BY_SEQ] : ['', 'due_ms, id']
    const first = `select due_ms, priority_rank, seq, id from ${table} ${hint} where ${isInQueue} and ${isClaimable} order by ${order} limit ${limit + SPARE_CANDIDATES}`
    const earliest = `select ${order} from (${first}) where ${isEligible} order by ${order} limit ${limit}`
    const last = `select ${order} from (${earliest}) order by ${order.replaceAll(',', ' desc,')} desc limit 1`
    const isInRange = `${isBySeq ? isInQueue : `unlikely(${isInQueue})`} and (${order}) <= (${last})`
    const text = `update ${table} ${hint} set ${assignments} where ${isInRange} and ${isClaimable} and ${unindexed(isEligible)} returning ${RUN_COLUMNS}`
    return query(text, parameters.values)
  },
}

export const RUN_SQL: Readonly<Record<SqlDialect, RunSql>> = {
  postgres: POSTGRES,
  mysql: MYSQL,
  sqlite: SQLITE,
}

/** For a database in which each function takes one statement. `written` gives the expressions that a write returns. */
function withReturning(
  hasKey: RunSql['hasKey'],
  written: (commitMs?: number) => string,
): Omit<RunSql, 'using' | 'recordBytes' | 'startedMax' | 'lockOrSkip' | 'claim' | 'removeExpired'> {
  return {
    hasKey,
    joined: (numbers) => numbers.join(` || ' ' || `),
    readLatest: '',
    readToReplace: '',
    lockedColumns: RUN_COLUMNS,
    isOneStatement: () => true,

    insert: async (query, text, values, count = 1) =>
      (await query(`${text} on conflict do nothing returning ${written()}`, values)).length === count,

    replace: async (query, table, update, commitMs) =>
      (await query(...updateOf(hasKey, table, update, `returning ${written(commitMs)}`))).length > 0,
  }
}

function hasPlainKey(_table: string, parameters: Parameters, keys: readonly RunKey[]): string {
  return parameters.isAnyOf(keys)
}

/** The planner cannot evaluate the inner limit. It then prefers the order of the index to sorting a queue that it believes short. */
export function postgresClaimOf(table: string, claim: ClaimSql): string {
  const { isInQueue, isClaimable, isEligible, isBySeq, assignments, limit, ahead } = claim
  const first = `select ctid, stamp, due_ms, seq, ${mayWait(POSTGRES)} as may_wait from ${table} where ${isInQueue} and ${isClaimable}
  order by ${isBySeq ? BY_SEQ : 'due_ms'} limit (select ${candidatesOf(claim)})`
  const earliest = ahead === 0 ? first : `select *, row_number() over () as place from (${first}) as numbered`
  return `update ${table} set ${assignments} where ctid = any (array(
  select locked.ctid from (${earliest}) as earliest,
    lateral (select ctid from ${table} where ctid = earliest.ctid and stamp = earliest.stamp for update skip locked) as locked
  where ${isEligible}${ahead === 0 ? '' : ` and (place <= ${limit} or may_wait)`} limit ${limit + ahead}
)) returning ${RUN_COLUMNS}`
}

/**
 * The condition for a run that may wait in a worker's memory. One that was taken over may not, so crashes that others cause
 * cannot count towards its crash loop again and again.
 */
function mayWait({ recordBytes }: RunSql): string {
  return `(owner is null and takeovers = 0 and ${recordBytes} <= ${AHEAD_BYTES_MAX})`
}

/** Other workers claim as far ahead. */
function candidatesOf({ limit, ahead }: ClaimSql): number {
  return limit + SPARE_CANDIDATES + 3 * ahead
}

/** Reads the first row at or after each key, and then compares it with the key. */
function hasPostgresKey(table: string, parameters: Parameters, keys: readonly RunKey[]): string {
  const lookUp = (key: string): string =>
    `(select case when (name, id) = ${key} then ctid end from ${table} where (name, id) >= ${key} order by name, id limit 1)`

  const wanted = keys.map(({ name, id }) => `(${parameters.of(name)}::text, ${parameters.of(id)}::text)`)
  if (wanted.length === 1) return `ctid = ${lookUp(wanted.join())}`
  return `ctid = any (array(select ${lookUp('(wanted.name, wanted.id)')} from (values ${wanted}) as wanted (name, id)))`
}

async function removeExpired(
  database: WorkflowDatabase,
  state: string,
  beforeMs: number,
  signal: AbortSignal,
): Promise<boolean> {
  const session = await database.local.open(signal)
  const expiry = {
    key: ['name', 'id'],
    column: 'due_ms',
    before: String(beforeMs),
    isUpdated: true,
    condition: `state = '${state}'`,
  }
  return database.retrying(
    () => TABLE_SQL[database.dialect].removeExpired(session, database.table, expiry),
    signal,
  )
}

function postgresWritten(commitMs?: number): string {
  if (commitMs === undefined) return POSTGRES_ON_DISK
  return `${POSTGRES_ON_DISK}, ${postgresIdleLimit(commitMs)}`
}

function updateOf(
  hasKey: RunSql['hasKey'],
  table: string,
  { key, columns, expected }: RowUpdate,
  suffix: string,
): readonly [string, readonly string[]] {
  const parameters = new Parameters()
  const assignments = Object.entries(columns).map(([column, value]) => `${column} = ${parameters.of(value)}`)
  const isUnchanged = `${hasKey(table, parameters, [key])} and stamp = ${parameters.of(expected)}`
  return [`update ${table} set ${assignments} where ${isUnchanged} ${suffix}`, parameters.values]
}

/** Runs a function of `RunSql` outside of the application's transactions. */
export function runAlone<Result>(
  database: WorkflowDatabase,
  operation: 'replace' | 'claim',
  work: (query: Query) => Promise<Result>,
  signal: AbortSignal,
): Promise<Result> {
  if (!RUN_SQL[database.dialect].isOneStatement(operation, database))
    return database.transaction(work, signal)
  return work((text, values = []) => database.query(text, values, signal))
}

/** Replaces the row of a run, and no other. False if it no longer has the expected stamp. */
export function replaceRun(
  { dialect, table }: WorkflowDatabase,
  query: Query,
  { run, expected }: Write,
  commitMs?: number,
): Promise<boolean> {
  const update = { key: run, columns: changingColumnsOf(run), expected }
  return RUN_SQL[dialect].replace(query, table, update, commitMs)
}

/** The part of a query after `from` that selects these runs, with its parameters. There is at least one key. */
export function byKey(
  { dialect, table }: WorkflowDatabase,
  keys: readonly RunKey[],
): { readonly source: string; readonly values: readonly string[] } {
  const parameters = new Parameters()
  return {
    source: `${table} where ${RUN_SQL[dialect].hasKey(table, parameters, keys)}`,
    values: parameters.values,
  }
}
