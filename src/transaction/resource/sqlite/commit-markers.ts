import type { TableDefinition } from '../../../sql/index.ts'
import type { MarkerSql } from '../commit-markers.ts'

/** Most markers that one statement deletes. It blocks the event loop and the file's other writers. */
const REMOVED_MAX = 1_000

const FIND = `select name from sqlite_schema where name = 'fenbu_receipt'`

/** Without rowid, because a redo record stores rowids, and a marker inserted meanwhile could take the same one. */
const CREATE = `create table if not exists fenbu_receipt (
  owner text, low text, high text, primary key (owner, low, high)
) without rowid`

export const MARKER_TABLE: TableDefinition = { name: 'fenbu_receipt', create: [CREATE] }

export const sqliteMarkers: MarkerSql = {
  find: async (session) => (await session.query<{ name: string }>(FIND)).map(({ name }) => name),

  async create(session) {
    await session.query(CREATE)
  },

  has: async (session, table, condition) =>
    (await session.query(`select 1 from ${table} where ${condition} limit 1`)).length > 0,

  async replace(session, table, row, condition) {
    await session.query(`insert into ${table} values ${row} on conflict do nothing`)
    const remove = `delete from ${table} where (owner, low, high) in (
  select owner, low, high from ${table} where ${condition} limit ${REMOVED_MAX}) returning 1`
    while ((await session.query(remove)).length === REMOVED_MAX);
  },
}
