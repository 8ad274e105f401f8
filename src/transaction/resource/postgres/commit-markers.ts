import type { TableDefinition } from '../../../sql/index.ts'
import { createOnce } from '../../../sql/index.ts'
import { readCommitted, selectJson } from '../../../sql/internal.ts'
import type { MarkerSql } from '../commit-markers.ts'
import { selectOnPrimary } from './primary.ts'

/** Most markers that one statement deletes. Each scans the table from its start, so the batches are large. */
const REMOVED_MAX = 5_000

/**
 * Parameter: the table to write to. Also searches outside of the `search_path`: a recovering process may have another one,
 * and must not create a second table.
 */
const FIND = `select relnamespace::regnamespace || '.fenbu_receipt' as name, has_table_privilege(oid, 'select') as readable,
  oid is not distinct from to_regclass($1)::oid as chosen
from pg_class where relname = 'fenbu_receipt' and has_schema_privilege(relnamespace, 'usage')
order by chosen desc, pg_table_is_visible(oid) desc, oid`

/**
 * No index, because every transaction would pay for it and the table holds only a few seconds of markers. Without a
 * replica identity, deletes fail in a database that publishes all tables.
 */
const CREATE = `create table fenbu_receipt (owner text not null, low text collate "C" not null, high text collate "C" not null)
  with (vacuum_truncate = false);
alter table fenbu_receipt replica identity full`

export const MARKER_TABLE: TableDefinition = {
  name: 'fenbu_receipt',
  create: CREATE.replace('create table', '$& if not exists').split(';\n'),
}

export function postgresMarkers(schema?: string): MarkerSql {
  const table = schema && `"${schema}".fenbu_receipt`
  const own = table ?? 'fenbu_receipt'
  return {
    table,

    async find(session) {
      const tables = await selectJson<{ name: string; readable: boolean; chosen: boolean }>(session, FIND, [
        own,
      ])
      // Keeps the first table even if it is unreadable: missing privileges must cause an error, not look like missing
      // markers.
      return tables
        .filter(({ readable }, at) => readable || at === 0)
        .map(({ name, chosen }) => (chosen && table) || name)
    },

    create: (session) => createOnce(session, own, CREATE.replaceAll('fenbu_receipt', own)),

    has: async (session, table, condition) =>
      (await selectOnPrimary(readCommitted(session), `select from ${table} where ${condition} limit 1`))
        .length > 0,

    /**
     * Read committed, to avoid serialization conflicts with the application. The next compaction removes duplicate rows.
     */
    async replace(session, table, row, condition) {
      const alone = readCommitted(session)
      // The condition is repeated, because a `ctid` is unique only within a partition.
      const remove = `removed as (
  delete from ${table} where ctid = any (array(select ctid from ${table} where ${condition} limit ${REMOVED_MAX}))
    and (${condition}) is true returning 1
) select 'yes' as more from removed having count(*) >= ${REMOVED_MAX}`
      let more = await alone.query(`with added as (insert into ${table} values ${row}), ${remove}`)
      while (more.length > 0) more = await alone.query(`with ${remove}`)
    },
  }
}
