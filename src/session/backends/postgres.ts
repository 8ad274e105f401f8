import { withoutCredentials } from '../../base/index.ts'
import { openPostgresPool, type PostgresClient } from '../../engines/index.ts'
import type { Backend, BackendOptions } from './backend.ts'
import { SWEEP_BATCH, sqlBackend } from './sql.ts'
import { createTableSql } from './tables.ts'

/** `now()` is stable within a statement, so a sweep can use the index. */
const NOW_MS = '(extract(epoch from now()) * 1000)::bigint'
/** Concurrent `create table if not exists` statements collide in the catalog. */
const LOCK = `select pg_advisory_xact_lock(hashtext('fenbu_session'))`

export async function openPostgresBackend(
  url: string,
  { timeoutMs, createTables }: BackendOptions,
): Promise<Backend> {
  const opened = await openPostgresPool(url, { connectionTimeoutMillis: timeoutMs, query_timeout: timeoutMs })
  // The pool discards a connection whose query fails, so the next one reaches a new primary.
  const pool = opened as typeof opened & Pick<PostgresClient, 'query'>
  return sqlBackend({
    createTables,
    name: withoutCredentials(url),
    dialect: 'postgres',
    conflicts: ['serialization', 'deadlock'],
    nowMs: NOW_MS,
    onDuplicate: 'on conflict do nothing',
    sweep: `delete from fenbu_session where id in (
  select id from fenbu_session where delete_at <= ${NOW_MS} limit ${SWEEP_BATCH} for update skip locked)`,
    async run(text, values) {
      const { rows, rowCount } = await pool.query(text, [...values])
      return { rows, count: rowCount ?? 0 }
    },
    createTable: async () => void (await pool.query(`${LOCK}; ${createTableSql('postgres')}`)),
    close: () => pool.end(),
  })
}
