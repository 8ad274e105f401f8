import { withoutCredentials } from '../../platform/base/index.ts'
import {
  classifySqlError,
  ignoresReadOnly,
  MYSQL_FAILS_IF_READ_ONLY,
  mysqlReadOnlyError,
  mysqlRows,
  type SqlErrorKind,
} from '../../sql/connection/index.ts'
import { openTimedMysqlPool } from '../../sql/connection/mysql/index.ts'
import { NOW_MS } from '../../sql/index.ts'
import type { Backend, BackendOptions } from './backend.ts'
import { SWEEP_BATCH, sqlBackend } from './sql.ts'
import type { OnAbandoned } from './statement-admission.ts'
import { createTableSql } from './tables.ts'

/** MySQL has no `on conflict do nothing`, so an insert that loses fails with a duplicate key. */
const CONFLICTS: readonly SqlErrorKind[] = ['duplicate-key', 'serialization', 'deadlock']

/**
 * Surrounds each write of an account that `read_only` does not stop. Before the write it keeps a replica unchanged, and after
 * it, it keeps a logout that the new primary may lack from being acknowledged.
 */
const IS_PRIMARY = `select ${MYSQL_FAILS_IF_READ_ONLY} for update`

export async function openMysqlBackend(
  url: string,
  { timeoutMs, createTables, poolSize }: BackendOptions,
): Promise<Backend> {
  const pool = await openTimedMysqlPool(url, timeoutMs, 'connection', poolSize)
  let isPrivileged = false
  const query = (text: string, values: readonly unknown[] = [], onAbandoned?: OnAbandoned) => {
    const guardSql = isPrivileged && !text.startsWith('select') ? IS_PRIMARY : undefined
    return pool.query(text, values, { guardSql, onAbandoned }).catch(rethrowAsReadOnly)
  }

  const backend = sqlBackend({
    pool: { size: pool.size, timeoutMs },
    createTables,
    name: withoutCredentials(url),
    dialect: 'mysql',
    conflicts: CONFLICTS,
    nowMs: NOW_MS.mysql,
    notOnStandby,
    onDuplicate: '',
    sweep: `delete from fenbu_session where delete_at <= ${NOW_MS.mysql} order by delete_at, id limit ${SWEEP_BATCH}`,
    async run<Result>(text: string, values: readonly unknown[], onAbandoned?: OnAbandoned) {
      const result = await query(text, values, onAbandoned)
      return {
        rows: mysqlRows<Result>(result),
        count: (result as { affectedRows?: number }).affectedRows ?? 0,
      }
    },
    createTable: async () => void (await query(createTableSql('mysql'))),
    close: () => pool.end(),
  })
  return {
    ...backend,
    async probe(key) {
      isPrivileged = await ignoresReadOnly(async <Row>(text: string) =>
        mysqlRows<Row>(await pool.query(text)),
      )
      await backend.read(key)
    },
  }
}

/**
 * Adds a query block that returns no row on a primary. On a read-only server the statement fails, also if no session matches.
 *
 * A proxy that splits reads sends a statement that ends in `for update` to the primary. The clause applies only to the last
 * block, which has no table. The read therefore locks nothing, and neither waits for a write nor deadlocks with one.
 */
function notOnStandby(read: string, columns: number): string {
  const nulls = new Array(columns).fill('null').join(', ')
  return `${read} union all select ${nulls} from dual where ${MYSQL_FAILS_IF_READ_ONLY} = 0 for update`
}

/** Only the check of `read_only` has a subquery. The server's message about its rows would not name the cause. */
function rethrowAsReadOnly(error: unknown): never {
  if (classifySqlError('mysql', error) !== 'subquery-rows') throw error
  throw mysqlReadOnlyError('the server is read-only, and may lack a logout; sessions need the primary')
}
