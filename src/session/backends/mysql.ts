import { withoutCredentials } from '../../platform/base/index.ts'
import { mysqlRows, type SqlErrorKind } from '../../platform/engines/index.ts'
import { openTimedMysqlPool } from '../../platform/engines/mysql/index.ts'
import { NOW_MS } from '../../platform/sql/index.ts'
import type { Backend, BackendOptions } from './backend.ts'
import { SWEEP_BATCH, sqlBackend } from './sql.ts'
import { createTableSql } from './tables.ts'

/** MySQL has no `on conflict do nothing`, so an insert that loses fails with a duplicate key. */
const CONFLICTS: readonly SqlErrorKind[] = ['duplicate-key', 'serialization', 'deadlock']

export async function openMysqlBackend(
  url: string,
  { timeoutMs, createTables, poolSize }: BackendOptions,
): Promise<Backend> {
  const pool = await openTimedMysqlPool(url, timeoutMs, 'connection', poolSize)
  return sqlBackend({
    pool: { size: pool.size, timeoutMs },
    createTables,
    name: withoutCredentials(url),
    dialect: 'mysql',
    conflicts: CONFLICTS,
    nowMs: NOW_MS.mysql,
    onDuplicate: '',
    sweep: `delete from fenbu_session where delete_at <= ${NOW_MS.mysql} order by delete_at, id limit ${SWEEP_BATCH}`,
    async run<Result>(text: string, values: readonly unknown[]) {
      const result = await pool.query(text, values)
      return {
        rows: mysqlRows<Result>(result),
        count: (result as { affectedRows?: number }).affectedRows ?? 0,
      }
    },
    createTable: async () => void (await pool.query(createTableSql('mysql'))),
    close: () => pool.end(),
  })
}
