import { withoutCredentials } from '../../platform/base/index.ts'
import {
  classifySqlError,
  MYSQL_FAILS_IF_READ_ONLY,
  mysqlReadOnlyError,
  mysqlRows,
  type SqlErrorKind,
} from '../../platform/engines/index.ts'
import { openTimedMysqlPool } from '../../platform/engines/mysql/index.ts'
import { NOW_MS } from '../../platform/sql/index.ts'
import type { Backend, BackendOptions } from './backend.ts'
import { SWEEP_BATCH, sqlBackend } from './sql.ts'
import type { OnAbandoned } from './statement-admission.ts'
import { createTableSql } from './tables.ts'

/** MySQL has no `on conflict do nothing`, so an insert that loses fails with a duplicate key. */
const CONFLICTS: readonly SqlErrorKind[] = ['duplicate-key', 'serialization', 'deadlock']

export async function openMysqlBackend(
  url: string,
  { timeoutMs, createTables, poolSize, requirePrimary }: BackendOptions,
): Promise<Backend> {
  const pool = await openTimedMysqlPool(url, timeoutMs, 'connection', poolSize)
  return sqlBackend({
    pool: { size: pool.size, timeoutMs },
    createTables,
    name: withoutCredentials(url),
    dialect: 'mysql',
    conflicts: CONFLICTS,
    nowMs: NOW_MS.mysql,
    ...(requirePrimary && { notOnStandby }),
    onDuplicate: '',
    sweep: `delete from fenbu_session where delete_at <= ${NOW_MS.mysql} order by delete_at, id limit ${SWEEP_BATCH}`,
    async run<Result>(text: string, values: readonly unknown[], onAbandoned?: OnAbandoned) {
      const result = await pool.query(text, values, { onAbandoned }).catch(rethrowAsReadOnly)
      return {
        rows: mysqlRows<Result>(result),
        count: (result as { affectedRows?: number }).affectedRows ?? 0,
      }
    },
    createTable: async () => void (await pool.query(createTableSql('mysql'))),
    close: () => pool.end(),
  })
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

/** Only `notOnStandby` has a subquery. The server's message about its rows would not name the cause. */
function rethrowAsReadOnly(error: unknown): never {
  if (classifySqlError('mysql', error) !== 'subquery-rows') throw error
  throw mysqlReadOnlyError('the server is read-only, and requirePrimary allows reads only from the primary')
}
