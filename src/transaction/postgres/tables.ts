import { standardTables } from '../standard-tables.ts'
import type { TableSql } from '../tables.ts'
import { makeOnce } from './make-once.ts'

export const postgresTables: TableSql = standardTables({
  nowMs: '(extract(epoch from now()) * 1000)::bigint',
  free: 'for update skip locked',
  texts: (parameter) => `(select jsonb_array_elements_text(${parameter}::jsonb))`,

  async makeTable(session, name, columns, index) {
    const [found] = await session.query<{ there: boolean }>(
      `select to_regclass('${name}') is not null as there`,
    )
    if (found!.there) return
    await makeOnce(session, name, `create table ${name} (${columns}); create index on ${name} ${index}`)
  },
})
