import type { MarkerSql } from '../commit-markers.ts'
import { createOnce } from './create-once.ts'
import { readCommitted, selectJson } from './queries.ts'

/** Also outside of the `search_path`: whoever recovers may have another one, and must not begin a second table. */
const FIND = `select relnamespace::regnamespace || '.fenbu_receipt' as name, has_table_privilege(oid, 'select') as readable
from pg_class where relname = 'fenbu_receipt' and has_schema_privilege(relnamespace, 'usage')
order by pg_table_is_visible(oid) desc, oid`

/**
 * No index: every transaction would pay for it, and the table holds those of a few seconds. Without an identity nothing could
 * be deleted where all tables are published.
 */
const CREATE = `create table fenbu_receipt (owner text not null, low text collate "C" not null, high text collate "C" not null)
  with (vacuum_truncate = false);
alter table fenbu_receipt replica identity full`

export const postgresMarkers: MarkerSql = {
  async find(session) {
    const tables = await selectJson<{ name: string; readable: boolean }>(session, FIND)
    // Rights that are missing on its own table must not pass for receipts that are.
    return tables.filter(({ readable }, at) => readable || at === 0).map(({ name }) => name)
  },

  create: (session) => createOnce(session, 'fenbu_receipt', CREATE),

  has: async (session, table, condition) =>
    (await readCommitted(session).query(`select from ${table} where ${condition} limit 1`)).length > 0,

  /** A serializable one would conflict with those of the application. A row that is there twice goes with the next one. */
  async replace(session, table, row, condition) {
    await session.query(`begin isolation level read committed;
insert into ${table} values ${row}; delete from ${table} where ${condition}; commit`)
  },
}
