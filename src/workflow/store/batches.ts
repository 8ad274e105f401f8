// Commits the writes of many runs together. Each has its own stamp, and none waits for a locked row.

import type { SqlDialect } from '../../platform/engines/index.ts'
import { POSTGRES_ON_DISK } from '../../sql/connection/index.ts'
import { updateLocked } from './bulk-changes.ts'
import { postgresRowsOf } from './column-lists.ts'
import type { Query, WorkflowDatabase } from './database.ts'
import { type ClaimSql, postgresClaimOf, RUN_SQL } from './dialects.ts'
import { type ColumnValues, keyOf, Parameters, type RowUpdate, RUN_COLUMNS, type RunRow } from './table.ts'

export interface Batch {
  readonly updates: readonly RowUpdate[]
  /** New rows, only on PostgreSQL. The other databases cannot end the wait for an uncommitted duplicate quickly. */
  readonly inserts: readonly ColumnValues[]
  readonly claim: ClaimSql | undefined
}

export interface BatchResult {
  /** The new stamps of the rows that were updated or inserted. */
  readonly stamps: ReadonlySet<string>
  readonly claimed: readonly RunRow[]
}

type Commit = (database: WorkflowDatabase, batch: Batch, signal: AbortSignal) => Promise<BatchResult>

/** Time for which an insert may wait for another transaction with the same id before the batch fails, in ms. */
const INSERT_WAIT_MS = 20

export const COMMIT_BATCH: Readonly<Record<SqlDialect, Commit>> = {
  postgres: inOneStatement,
  mysql: inTransaction,
  sqlite: inTransaction,
}

async function inOneStatement(
  database: WorkflowDatabase,
  { updates, inserts, claim }: Batch,
  signal: AbortSignal,
): Promise<BatchResult> {
  const { table, local } = database
  const parameters = claim?.parameters ?? new Parameters()
  const parts = new Map<string, string>()
  if (updates.length > 0) parts.set('updated', postgresUpdateOf(table, parameters, updates))
  if (inserts.length > 0) {
    const { source, columns } = postgresRowsOf(parameters, inserts)
    const isLimited = `(select set_config('lock_timeout', '${INSERT_WAIT_MS}ms', true)) is not null`
    parts.set(
      'inserted',
      `insert into ${table} (${Object.keys(columns)}) select ${Object.values(columns)} from ${source} where ${isLimited} on conflict do nothing returning stamp`,
    )
  }

  // The last row of the result has no name, and all the stamps.
  const written = [...parts.keys()].map((part) => `select stamp from ${part}`).join(' union all ')
  const stamps = `string_agg(stamp, ' ') as stamp`
  const padded = RUN_COLUMNS.replace(/\w+/g, (column) => (column === 'stamp' ? stamps : 'null'))
  const summary = `select ${claim ? padded : stamps}, ${POSTGRES_ON_DISK} from (${written}) as written`
  if (claim) parts.set('claimed', postgresClaimOf(table, claim))
  const result = claim ? `select ${RUN_COLUMNS}, null as on_disk from claimed union all ${summary}` : summary
  const text = `with ${[...parts].map(([part, statement]) => `${part} as (${statement})`)} ${result}`

  // `database.query` would repeat the statement after each lock timeout.
  const rows = await local.query<RunRow>(text, parameters.values, signal)
  return {
    stamps: new Set(rows.find(({ name }) => !name)?.stamp?.split(' ')),
    claimed: rows.filter(({ name }) => name),
  }
}

/** Only the primary key can serve the lookup, because every other index with `id` is partial. */
function postgresUpdateOf(table: string, parameters: Parameters, updates: readonly RowUpdate[]): string {
  const keys = updates.map(({ key, expected }) => ({ name: key.name, id: key.id, expected }))
  const { source, columns } = postgresRowsOf(
    parameters,
    keys,
    updates.map((update) => update.columns),
  )
  const { name, id, expected, ...changing } = columns
  const assignments = Object.entries(changing).map(([column, value]) => `${column} = ${value}`)
  return `update ${table} as run set ${assignments} from ${source},
  lateral (select ctid from ${table} where name = ${name} and id = ${id} and stamp = ${expected} for update skip locked) as locked
  where run.ctid = locked.ctid returning run.stamp`
}

function inTransaction(
  database: WorkflowDatabase,
  { updates, claim }: Batch,
  signal: AbortSignal,
): Promise<BatchResult> {
  return database.transaction(async (query) => {
    const current = await lockUnchanged(database, query, updates)
    await updateLocked(database, query, current)
    const claimed = claim ? await RUN_SQL[database.dialect].claim(query, database.table, claim) : []
    return { stamps: new Set(current.map(({ columns }) => columns.stamp)), claimed }
  }, signal)
}

/** Returns the updates whose rows it has locked with their expected stamps. */
async function lockUnchanged(
  { dialect, table }: WorkflowDatabase,
  query: Query,
  updates: readonly RowUpdate[],
): Promise<readonly RowUpdate[]> {
  const sql = RUN_SQL[dialect]
  const parameters = new Parameters()
  const keys = updates.map(({ key }) => key)
  const text = `select name, id, stamp from ${table} ${sql.using('primary')} where ${sql.hasKey(table, parameters, keys)} limit ${keys.length} ${sql.lockOrSkip}`
  const rows = await query<Pick<RunRow, 'name' | 'id' | 'stamp'>>(text, parameters.values)
  const stamps = new Map(rows.map((row) => [keyOf(row), row.stamp]))
  return updates.filter(({ key, expected }) => stamps.get(keyOf(key)) === expected)
}
