// The cleanup of a rebalance deletes rows in batches of keys. Without an index on the shard key, each batch reads the whole
// table. Without one on a foreign key, PostgreSQL reads the whole child table for each parent row that is deleted. Both would
// take quadratic time, so the cleanup creates the indexes that are missing, and drops them at its end.
import { createHash } from 'node:crypto'
import type { ColumnInfo } from '../../../core/index.ts'
import { quoted, type Session } from '../../../engines/session.ts'
import { type Index, runAll } from './engine.ts'
import type { MoveSources } from './sources.ts'

const PREFIX = 'fenbu_cleanup_'

/** The columns by which the rows of an actual table are looked up. */
export interface Lookup {
  readonly table: string
  readonly columns: readonly string[]
}

/** True if one of the indexes begins with these columns, in any order. */
export function isIndexed(indexes: readonly Index[], columns: readonly string[]): boolean {
  return indexes.some((index) => {
    const leading = index.lookupColumns.slice(0, columns.length)
    return columns.every((column) => leading.includes(column))
  })
}

/** Makes sure that the lookup has an index, and that the server uses it. */
export async function prepareLookup(sources: MoveSources, session: Session, lookup: Lookup): Promise<void> {
  await createMissingIndex(sources, session, lookup)

  const analyze = sources.engine.analyzeSql?.(lookup.table)
  if (analyze) await runAll(session, [analyze])
}

async function createMissingIndex(
  sources: MoveSources,
  session: Session,
  { table, columns }: Lookup,
): Promise<void> {
  const { engine, flavor } = sources
  if (isIndexed(await engine.indexesOf(session, table), columns)) return

  const all = await sources.columnsIn(session, table)
  const indexed = columns.flatMap((name): ColumnInfo[] => all.filter((column) => column.name === name))
  // A cleanup that is resumed may have dropped the table already.
  if (indexed.length === 0) return

  const hash = createHash('sha256').update(JSON.stringify([table, columns]))
  const name = PREFIX + hash.digest('hex').slice(0, 16)
  const parts = indexed.map((column) => engine.indexPart?.(column) ?? quoted(flavor, column.name))
  await runAll(session, [`create index ${name} on ${quoted(flavor, table)} (${parts.join(', ')})`])
}

/** Drops the indexes that `createMissingIndex` has given these tables, also in an earlier run. */
export async function dropCreatedIndexes(
  { engine }: MoveSources,
  session: Session,
  tables: readonly string[],
): Promise<void> {
  for (const table of tables) {
    const created = (await engine.indexesOf(session, table)).filter(({ name }) => name.startsWith(PREFIX))
    await runAll(
      session,
      created.map(({ name }) => engine.dropIndexSql(table, name)),
    )
  }
}
