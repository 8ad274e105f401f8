import { withoutCredentials } from '../../platform/base/index.ts'
import { POSTGRES_NOT_ON_STANDBY } from '../../platform/engines/index.ts'
import { openTimedPostgresPool } from '../../platform/engines/postgres/index.ts'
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
  const pool = await openTimedPostgresPool(url, timeoutMs)
  return sqlBackend({
    pool: { size: pool.size, timeoutMs },
    createTables,
    name: withoutCredentials(url),
    dialect: 'postgres',
    conflicts: ['serialization', 'deadlock'],
    nowMs: NOW_MS,
    notOnStandby: `and ${POSTGRES_NOT_ON_STANDBY}`,
    onDuplicate: 'on conflict do nothing',
    // Without the order, `ctid` and the addition, the planner may read all rows or all expired ones for each batch.
    // The id is compared too, because a `ctid` is unique only within a partition.
    sweep: `with expired as (
  select ctid, id from fenbu_session where delete_at <= ${NOW_MS} order by delete_at limit ${SWEEP_BATCH} for update skip locked
) delete from fenbu_session
where delete_at + 0 <= ${NOW_MS} and ctid = any(array(select ctid from expired)) and (id in (select id from expired)) is true`,
    async run(text, values) {
      const { rows, rowCount } = await pool.query(text, [...values])
      return { rows, count: rowCount ?? 0 }
    },
    createTable: async () => void (await pool.query(`${LOCK}; ${createTableSql('postgres')}`)),
    close: () => pool.end(),
  })
}
