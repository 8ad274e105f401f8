import { NOW_MS } from '../clock.ts'
import { readCommitted } from './postgres-queries.ts'
import { standardTables } from './standard.ts'
import type { TableSql } from './table-sql.ts'

export const postgresTables: TableSql = standardTables({
  dialect: 'postgres',
  nowMs: NOW_MS.postgres,
  free: 'for update skip locked',
  refusesNul: true,
  isAmong: (source) => `ctid = any (array(select ctid from ${source}))`,
  alone: readCommitted,

  async schemasOf(session, names) {
    const rows = await session.query<{ schema: string | null }>(
      `select coalesce((select relnamespace::regnamespace::text from pg_class where oid = to_regclass(name)),
  quote_ident(current_schema())) as schema
from unnest(array['${names.join(`', '`)}']) with ordinality as wanted (name, place) order by place`,
    )
    return rows.map(({ schema }) => schema ?? undefined)
  },

  exists: async (session, name) =>
    (await session.query(`select 'yes' as found where to_regclass($1) is not null`, [name])).length > 0,
})
