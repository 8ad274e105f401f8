import { withoutCredentials } from '../../platform/base/index.ts'
import { POSTGRES_BY_INDEX, POSTGRES_NOT_ON_STANDBY } from '../../sql/connection/index.ts'
import { openTimedPostgresPool } from '../../sql/connection/postgres/index.ts'
import { createTablesSql, creating, NOW_MS } from '../../sql/index.ts'
import type { Backend, BackendOptions } from './backend.ts'
import { SWEEP_BATCH, sqlBackend } from './sql.ts'
import { SESSION_TABLES } from './tables.ts'

export async function openPostgresBackend(
  url: string,
  { timeoutMs, createTables, poolSize }: BackendOptions,
): Promise<Backend> {
  const pool = await openTimedPostgresPool(url, timeoutMs, poolSize)
  return sqlBackend({
    pool: { size: poolSize, timeoutMs },
    createTables,
    name: withoutCredentials(url),
    dialect: 'postgres',
    conflicts: ['serialization', 'deadlock'],
    nowMs: NOW_MS.postgres,
    notOnStandby: (read) => `${read} and ${POSTGRES_NOT_ON_STANDBY}`,
    onDuplicate: 'on conflict do nothing',
    // Without the settings, the order, `ctid` and the addition, the planner may read all rows or all expired ones for each batch.
    // The id is compared too, because a `ctid` is unique only within a partition.
    sweep: `${POSTGRES_BY_INDEX}; with expired as (
  select ctid, id from fenbu_session where delete_at <= ${NOW_MS.postgres} order by delete_at limit ${SWEEP_BATCH} for update skip locked
) delete from fenbu_session
where delete_at + 0 <= ${NOW_MS.postgres} and ctid = any(array(select ctid from expired)) and (id in (select id from expired)) is true`,
    async run(text, values, onAbandoned) {
      // A text with several statements has a result for each.
      const result = await pool.query(text, [...values], onAbandoned)
      const { rows, rowCount } = Array.isArray(result) ? (result.at(-1) as typeof result) : result
      return { rows, count: rowCount ?? 0 }
    },
    createTable: async () =>
      void (await creating('fenbu_session', pool.query(createTablesSql(SESSION_TABLES.postgres)))),
    close: () => pool.end(),
  })
}
