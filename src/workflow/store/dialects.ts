// The ways in which the databases differ when they write a run.
import { classifySqlError, POSTGRES_ON_DISK, type SqlDialect } from '../../platform/engines/index.ts'
import { MYSQL_UNLOCKED } from '../../transaction/internal.ts'
import type { RunKey, Write } from '../core/index.ts'
import type { Query, WorkflowDatabase } from './database.ts'
import { changingColumnsOf, Parameters, RUN_COLUMNS, type RunRow } from './table.ts'

export interface RunSql {
  /** Suffix of a query that locks its rows and skips locked ones. A standby refuses it. */
  readonly lockOrSkip: string
  /** Suffix of a query in the application's transaction that must see the row with which an insert has just collided. */
  readonly readLatest: string
  /** Runs one of the functions below outside of the application's transactions. */
  alone<Result>(
    database: WorkflowDatabase,
    work: (query: Query) => Promise<Result>,
    signal: AbortSignal,
  ): Promise<Result>
  /** Runs an `insert`. False if the primary key or the mutex exists. */
  insert(query: Query, text: string, values: readonly string[]): Promise<boolean>
  /**
   * False if the row no longer has the expected stamp. The row stays locked until the commit, so no worker can take it over.
   * PostgreSQL therefore rolls back if the commit does not arrive within `commitMs`. The others have no such limit for one transaction.
   */
  replace(query: Query, table: string, write: Write, commitMs?: number): Promise<boolean>
  /** Updates and returns the earliest due rows that no other transaction has locked. */
  claim(query: Query, table: string, claim: ClaimSql): Promise<readonly RunRow[]>
}

export interface ClaimSql {
  readonly parameters: Parameters
  readonly isDue: string
  readonly assignments: string
  readonly limit: number
}

/** Number of further candidates, which replace those that other workers claim at the same time. */
const SPARE_CANDIDATES = 64

/** MySQL has no `update … returning`, and not every ORM passes on the number of changed rows. */
const MYSQL: RunSql = {
  lockOrSkip: MYSQL_UNLOCKED,
  readLatest: 'lock in share mode',
  alone: (database, work, signal) => database.transaction(work, signal),

  async insert(query, text, values) {
    try {
      await query(text, values)
      return true
    } catch (error) {
      if (classifySqlError('mysql', error) === 'duplicate-key') return false
      throw error
    }
  },

  async replace(query, table, write) {
    const { name, id, stamp } = write.run
    await query(...updateOf(table, write, ''))
    const rows = await query(`select stamp from ${table} where name = $1 and id = $2 and stamp = $3`, [
      name,
      id,
      stamp,
    ])
    return rows.length > 0
  },

  /** InnoDB locks every row and gap that a locking read scans. So a plain read finds the rows, which are then locked by key. */
  async claim(query, table, { parameters, isDue, assignments, limit }) {
    const { values } = parameters
    const byKey = `${table} force index (primary)`
    const earliest = `select name, id from ${table} where ${isDue} order by due_ms limit ${limit + SPARE_CANDIDATES}`
    const candidates = [...(await query<RunKey>(earliest, values))]

    const locked: RunKey[] = []
    while (candidates.length > 0 && locked.length < limit) {
      const isNext = parameters.isAnyOf(candidates.splice(0, limit - locked.length))
      const lock = `select name, id from ${byKey} where ${isNext} and ${isDue} limit ${limit} ${MYSQL_UNLOCKED}`
      locked.push(...(await query<RunKey>(lock, values)))
    }
    if (locked.length === 0) return []

    const isLocked = parameters.isAnyOf(locked)
    await query(`update ${byKey} set ${assignments} where ${isLocked}`, values)
    return query(`select ${RUN_COLUMNS} from ${byKey} where ${isLocked} limit ${limit}`, values)
  },
}

export const RUN_SQL: Readonly<Record<SqlDialect, RunSql>> = {
  postgres: withReturning('for update skip locked', postgresWritten),
  mysql: MYSQL,
  sqlite: withReturning('', () => 'stamp'),
}

/** For a database in which each function takes one statement. `written` gives the expressions that a write returns. */
function withReturning(lockOrSkip: string, written: (commitMs?: number) => string): RunSql {
  return {
    lockOrSkip,
    readLatest: '',
    alone: (database, work, signal) => work((text, values = []) => database.query(text, values, signal)),

    insert: async (query, text, values) =>
      (await query(`${text} on conflict do nothing returning ${written()}`, values)).length > 0,

    replace: async (query, table, write, commitMs) =>
      (await query(...updateOf(table, write, `returning ${written(commitMs)}`))).length > 0,

    claim(query, table, { parameters, isDue, assignments, limit }) {
      const text = `with due as (select name, id from ${table} where ${isDue} order by due_ms limit ${limit} ${lockOrSkip})
update ${table} set ${assignments} where (name, id) in (select name, id from due) returning ${RUN_COLUMNS}`
      return query(text, parameters.values)
    },
  }
}

function postgresWritten(commitMs?: number): string {
  if (commitMs === undefined) return POSTGRES_ON_DISK
  return `${POSTGRES_ON_DISK}, set_config('idle_in_transaction_session_timeout', '${commitMs}', true) as commit_limit`
}

function updateOf(
  table: string,
  { run, expected }: Write,
  suffix: string,
): readonly [string, readonly string[]] {
  const parameters = new Parameters()
  const assignments = Object.entries(changingColumnsOf(run)).map(
    ([column, value]) => `${column} = ${parameters.of(value)}`,
  )
  const isUnchanged = `${parameters.isAnyOf([run])} and stamp = ${parameters.of(expected)}`
  return [`update ${table} set ${assignments} where ${isUnchanged} ${suffix}`, parameters.values]
}
