import type { TableDefinition } from '../../../sql/index.ts'
import { inOwnTransaction, removeBatch } from '../../../sql/internal.ts'
import type { MarkerSql } from '../commit-markers.ts'
import { checkPrimary } from './primary.ts'

const FIND = `select database() as name from information_schema.tables
where table_schema = database() and table_name = 'fenbu_receipt'`

const CREATE = `create table if not exists fenbu_receipt (
  owner varbinary(128), low varbinary(34), high varbinary(34), primary key (owner, low, high)
) engine = InnoDB`

export const MARKER_TABLE: TableDefinition = { name: 'fenbu_receipt', create: [CREATE] }

export const mysqlMarkers: MarkerSql = {
  async find(session) {
    const schemas = await inOwnTransaction<{ name: string }>(session, FIND)
    return schemas.map(({ name }) => `\`${name.replaceAll('`', '``')}\`.fenbu_receipt`)
  },

  async create(session) {
    await session.query(CREATE)
  },

  async has(session, table, condition) {
    await checkPrimary(session)
    return (await inOwnTransaction(session, `select 1 from ${table} where ${condition} limit 1`)).length > 0
  },

  async replace(session, table, row, condition) {
    await inOwnTransaction(session, `insert ignore into ${table} values ${row}`)
    while (await removeBatch(session, table, ['owner', 'low', 'high'], condition));
  },
}
