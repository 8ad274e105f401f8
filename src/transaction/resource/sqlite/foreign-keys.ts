import type { SqliteConnection } from '../../../sql/connection/sqlite/index.ts'
import { exact, quoted, readValues, selectList } from './values.ts'

/** A foreign key, with the query for the values in its child table that have no parent row. */
export interface ForeignKey {
  readonly child: string
  readonly parent: string
  readonly danglingSql: string
}

interface KeyColumn {
  readonly id: number
  readonly parent: string
  readonly source: string
  /** Null if the parent has no such column. */
  readonly target: string | null
}

const KEY_COLUMNS = `select f.id, f."table" as parent, f."from" as source, p.name as target
from pragma_foreign_key_list($1, 'main') as f left join pragma_table_xinfo(f."table", 'main') as p
  on iif(f."to" is null, p.pk = f.seq + 1, p.name = f."to" collate nocase) order by f.id, f.seq`

/** The foreign keys of a table. Without those whose parent key does not exist: SQLite refuses to change these. */
export function foreignKeysOf(connection: SqliteConnection, child: string): readonly ForeignKey[] {
  const { rows } = connection.query<KeyColumn>(KEY_COLUMNS, [child])
  return [...new Set(rows.map(({ id }) => id))].flatMap((id) => {
    const columns = rows.filter((row) => row.id === id)
    if (columns.some(({ target }) => target === null)) return []
    const { parent } = columns[0]!
    const sources = columns.map(({ source }) => `c.${quoted(source)}`)
    // The unary plus makes the comparison use the affinity of the parent column, as a foreign key does.
    const equal = columns.map(({ target }, i) => `p.${quoted(target!)} = +${sources[i]}`)
    const danglingSql = `select ${selectList(sources.map(exact))} from main.${quoted(child)} as c
where ${sources.map((source) => `${source} is not null`).join(' and ')}
  and not exists (select 1 from main.${quoted(parent)} as p where ${equal.join(' and ')})`
    return [{ child, parent, danglingSql }]
  })
}

/** One text for each child row without a parent. */
export function danglingValues(connection: SqliteConnection, key: ForeignKey): readonly string[] {
  return readValues(connection, key.danglingSql).map((row) => JSON.stringify(row))
}

/** Whether `after` has a value more often than `before`. */
export function hasNewValue(before: readonly string[], after: readonly string[]): boolean {
  const counts = new Map<string, number>()
  for (const value of after) counts.set(value, (counts.get(value) ?? 0) + 1)
  for (const value of before) counts.set(value, (counts.get(value) ?? 0) - 1)
  return [...counts.values()].some((count) => count > 0)
}
