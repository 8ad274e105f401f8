import { randomUUID } from 'node:crypto'
import type { SqliteConnection } from '../../../sql/connection/sqlite/index.ts'
import { quoted } from './values.ts'

/** The description of a table that is needed to record and replay changes of its rows. Part of the redo record. */
export interface Shape {
  readonly name: string
  /** Without generated columns. */
  readonly columns: readonly string[]
  /** The primary key, or an alias of the hidden rowid. Empty if columns have taken all three aliases. */
  readonly key: readonly string[]
  /** Of the key columns of a WITHOUT ROWID table, which can differ from the collations of the columns. */
  readonly collations: readonly string[]
  /** True if the key is a rowid that no column holds. VACUUM may renumber those. */
  readonly hasHiddenKey: boolean
  /** The columns of the declared primary key, in table order. */
  readonly primary: readonly string[]
  /** The name of the table's tracking trigger; fenbu's own tables have none. */
  readonly tracker?: string | undefined
}

/** A table and its columns, under the names that they have now. */
export interface Tracked {
  readonly table: string
  readonly columns: readonly string[]
}

export const TRACKER_PREFIX = 'fenbu_guard_columns_'

const ROWID_ALIASES = ['rowid', '_rowid_', 'oid']
const COLUMNS = `select name, pk, hidden from pragma_table_xinfo($1, 'main')`
/** No rows if the primary key is the rowid. The index of a rowid table ends with the column -1. */
const PRIMARY_INDEX = `select c.name, c.coll, c.key, c.cid
from pragma_index_list($1, 'main') as i, pragma_index_xinfo(i.name, 'main') as c where i.origin = 'pk'`
const TRACKERS = `select name, tbl_name, sql from main.sqlite_schema where type = 'trigger' and name glob '${TRACKER_PREFIX}*'`
const IDENTIFIER = /"((?:[^"]|"")*)"/g

/** The shape of a table of the main schema; it has no columns if there is no such table. */
export function shapeOf(connection: SqliteConnection, name: string): Shape {
  const all = connection.query<{ name: string; pk: number; hidden: number }>(COLUMNS, [name]).rows
  const index = connection.query<{ name: string; coll: string; key: number; cid: number }>(PRIMARY_INDEX, [
    name,
  ]).rows
  const columns = all.filter(({ hidden }) => hidden === 0).map((column) => column.name)
  const primary = all.filter(({ pk }) => pk > 0).map((column) => column.name)
  const shape = { name, columns, primary, collations: [], hasHiddenKey: false }
  if (primary.length > 0 && index.length === 0) return { ...shape, key: primary }
  if (primary.length > 0 && index.every(({ cid }) => cid !== -1)) {
    const key = index.filter((column) => column.key === 1)
    return { ...shape, key: key.map((column) => column.name), collations: key.map(({ coll }) => coll) }
  }
  const taken = all.map((column) => column.name.toLowerCase())
  return {
    ...shape,
    key: ROWID_ALIASES.filter((alias) => !taken.includes(alias)).slice(0, 1),
    hasHiddenKey: true,
  }
}

/** The columns of a recorded row: a hidden rowid comes first. */
export function rowColumns({ key, columns, hasHiddenKey }: Shape): readonly string[] {
  return hasHiddenKey ? [...key, ...columns] : columns
}

/** The `COLLATE` clause under which the key column at `index` is unique; empty for a rowid. */
export function collationOf({ collations }: Shape, index: number): string {
  return index < collations.length ? ` collate ${quoted(collations[index]!)}` : ''
}

/**
 * The tracking triggers, by name. Such a trigger never fires. It names a table and its columns, and SQLite rewrites those
 * names on `ALTER TABLE … RENAME`: nothing else tells a renamed column from one that was dropped and another that was added.
 */
export function trackers(connection: SqliteConnection): ReadonlyMap<string, Tracked> {
  const { rows } = connection.query<{ name: string; tbl_name: string; sql: string }>(TRACKERS)
  return new Map(
    rows.map(({ name, tbl_name: table, sql }) => {
      const identifiers = [...sql.matchAll(IDENTIFIER)].map(([, text]) => text!.replaceAll('""', '"'))
      return [name, { table, columns: identifiers.slice(1, -1) }]
    }),
  )
}

/** Gives each of the tables a tracking trigger for its present columns. Must not run while a branch is prepared. */
export function trackTables(connection: SqliteConnection, tables: readonly string[]): void {
  const existing = new Map(
    [...trackers(connection)].map(([name, { table, columns }]) => [table, { name, columns }]),
  )
  for (const table of tables) {
    const columns = shapeOf(connection, table).columns.map(quoted).join()
    const tracker = existing.get(table)
    if (tracker?.columns.map(quoted).join() === columns) continue
    if (tracker) connection.exec(`drop trigger main.${quoted(tracker.name)}`)
    connection.exec(`create trigger main."${TRACKER_PREFIX}${randomUUID()}"
before update of ${columns} on ${quoted(table)} when 0 begin select 1; end`)
  }
}
