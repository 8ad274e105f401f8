import { standardTables } from '../standard-tables.ts'
import type { TableSql } from '../tables.ts'

export const postgresTables: TableSql = standardTables({
  nowMs: '(extract(epoch from now()) * 1000)::bigint',
  free: 'for update skip locked',
  texts: (parameter) => `(select jsonb_array_elements_text(${parameter}::jsonb))`,

  async makeTable(session, name, columns, index) {
    const [found] = await session.query<{ there: boolean }>(
      `select to_regclass('${name}') is not null as there`,
    )
    if (found!.there) return
    // Processes that start together would each find that it is missing.
    await session.query(`begin; select pg_advisory_xact_lock(hashtext('${name}'));
create table if not exists ${name} (${columns});
create index if not exists ${name}_index on ${name} ${index}; commit`)
  },
})
