import { NOW_MS } from '../clock.ts'
import type { Session } from '../session.ts'
import { createOnce } from '../tables/postgres-creation.ts'
import { readCommitted } from './postgres-queries.ts'
import { standardTables } from './standard.ts'
import type { TableSql } from './table-sql.ts'

/** Table name. The schema in which the `search_path` finds the table, or else would create it. */
const LOCATE = `select coalesce((select relnamespace::regnamespace::text from pg_class where oid = to_regclass($1)),
  quote_ident(current_schema())) as schema`

export const postgresTables: TableSql = standardTables({
  dialect: 'postgres',
  nowMs: NOW_MS.postgres,
  free: 'for update skip locked',
  refusesNul: true,
  isAmong: (source) => `ctid = any (array(select ctid from ${source}))`,
  alone: readCommitted,

  schemaOf: async (session, name) =>
    (await session.query<{ schema: string | null }>(LOCATE, [name]))[0]!.schema ?? undefined,

  exists,

  async createTable(session, name, columns, index) {
    if (await exists(session, name)) return
    await createOnce(session, name, `create table ${name} (${columns}); create index on ${name} ${index}`)
  },
})

async function exists(session: Session, name: string): Promise<boolean> {
  return (await session.query(`select 'yes' as found where to_regclass($1) is not null`, [name])).length > 0
}
