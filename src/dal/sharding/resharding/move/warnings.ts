// Finds the parts of a schema that work on one database, and behave differently or slowly on several. `createTable` and
// `fenbu dal adopt` refuse most of them, but an ORM or raw SQL can create them, and an application may allow for them. So a
// rebalance names them and continues, except for the hazards, for which no application can allow.
import {
  actualName,
  type ColumnInfo,
  intervalOf,
  isExtension,
  type Layout,
  rulesOf,
  specOf,
  type Table,
} from '../../../core/index.ts'
import type { Session } from '../../../engines/session.ts'
import { withSql } from '../../layout/findings.ts'
import type { Placement } from '../../layout/layout-record.ts'
import type { ForeignKey, Index } from './engine.ts'
import { isIndexed } from './indexes.ts'
import { checkPrograms } from './program-checks.ts'
import type { MoveSources } from './sources.ts'
import { shardsIn } from './steps.ts'

/** A configured table as the catalog describes one of its actual tables. */
export interface CatalogTable {
  readonly table: Table
  readonly columns: readonly ColumnInfo[]
  readonly indexes: readonly Index[]
  readonly foreignKeys: readonly ForeignKey[]
}

/** The warnings about all actual tables of the recorded layout. Equal ones are given once. */
export async function warningsAbout(
  sources: MoveSources,
  old: Placement,
  tables: readonly Table[],
): Promise<string[]> {
  const warnings = tables.flatMap((table) => shorteningWarnings(table, old))
  for (const source of old.sources.keys())
    await sources.use(source, async (session) => {
      const foreignKeys = await sources.engine.foreignKeys(session)
      for (const table of tables)
        for (const shard of shardsIn(old, table.name).filter((each) => each.source === source)) {
          const actual = actualName(table.name, shard)
          const found = await readCatalogTable(sources, session, { table, actual, foreignKeys })
          if (found.columns.length === 0) continue
          warnings.push(...defaultWarnings(found), ...uniqueWarnings(found), ...indexWarnings(found))
        }
    })
  return [...new Set(warnings)]
}

/** The warnings about the triggers, policies and routines of the old sources. */
export async function sourceWarnings(
  sources: MoveSources,
  old: Placement,
  layout: Layout,
): Promise<string[]> {
  const warnings: string[] = []
  for (const source of old.sources.keys()) {
    const findings = await sources.use(source, (session) => checkPrograms(session, layout, 'rebalance'))
    warnings.push(
      ...findings.flatMap(({ message, sql, isHazard }) => (isHazard ? [] : withSql(message, sql))),
    )
  }
  return [...new Set(warnings)]
}

/** The shard keys that the database chooses, and the triggers that would leave wrong data on several sources. */
export async function hazardsIn(sources: MoveSources, old: Placement, layout: Layout): Promise<string[]> {
  const hazards = []
  // Every `integer primary key` of SQLite is a counter, but it replaces only NULL.
  for (const name of rulesOf(sources.flavor).isFile ? [] : Object.keys(old.tables)) {
    const table = layout.tables.get(name)!
    for (const shard of table.type === 'sharded' ? shardsIn(old, name) : [])
      hazards.push(...chosenKeyFindings(table, await sources.columnsOf(name, shard)))
  }

  for (const source of old.sources.keys()) {
    const findings = await sources.use(source, (session) => checkPrograms(session, layout, 'rebalance'))
    hazards.push(...findings.flatMap(({ message, sql, isHazard }) => (isHazard ? withSql(message, sql) : [])))
  }
  return [...new Set(hazards)]
}

/** `foreignKeys` are those of the whole source. The result has no columns if the actual table does not exist. */
export async function readCatalogTable(
  sources: MoveSources,
  session: Session,
  { table, actual, foreignKeys }: { table: Table; actual: string; foreignKeys: readonly ForeignKey[] },
): Promise<CatalogTable> {
  const { engine } = sources
  const all = await sources.columnsIn(session, actual)
  const hidden = all.find((column) => engine.isHiddenKey?.(column))
  const indexes = await engine.indexesOf(session, actual)

  return {
    table,
    columns: all.filter((column) => column !== hidden),
    indexes: indexes.filter(({ columns }) => !hidden || !columns.includes(hidden.name)),
    foreignKeys: foreignKeys.filter((key) => key.table === actual),
  }
}

/** True for a serial, identity or auto-increment column, and for one whose default is the next value of a sequence. */
export function isCounter(column: ColumnInfo): boolean {
  if (column.countsFor) return true
  // An identity column of PostgreSQL has no default to print.
  if (column.default === undefined) return column.hasVolatileDefault && !column.changesOnUpdate
  return column.hasVolatileDefault && /\bnextval\(/i.test(column.default)
}

/** Names a shard key whose value the database may choose. `sharded()` never leaves a key to its default, but MySQL's counter also replaces 0. */
function chosenKeyFindings(table: Table, columns: readonly ColumnInfo[]): string[] {
  if (table.type !== 'sharded') return []
  const key = columns.find(({ name }) => name === table.key)
  if (!key || key.isGenerated) return []
  if (!isCounter(key) && !(key.hasVolatileDefault && table.algorithm.spec.type === 'source')) return []

  const origin = isCounter(key) ? 'a counter' : `the default ${key.default}`
  return [
    `${table.name}.${key.name} is the shard key and has ${origin}, so a row whose key the database chooses is in the wrong shard; remove it from the column and the model, and choose the key in the application`,
  ]
}

/** Names the counters other than the shard key, and the values that the database chooses for an updated broadcast row. */
export function defaultWarnings({ table, columns }: CatalogTable): string[] {
  return columns.flatMap((column) => {
    const name = `${table.name}.${column.name}`
    if (table.type === 'unsharded' || column.isGenerated) return []

    if (table.type === 'sharded' && column.name === table.key) return []

    if (table.type === 'broadcast' && column.changesOnUpdate)
      return `${name} has ON UPDATE, which each copy of the broadcast table evaluates by itself; give the value in each update`

    if (!isCounter(column)) return []
    return table.type === 'sharded'
      ? `${name} has a counter, so different shards will give the same values; generate them with fenbu/id, starting above the highest one`
      : `${name} has a counter, which each copy of the broadcast table advances by itself; give the value in each insert`
  })
}

/** Names the missing indexes on the shard key and on foreign keys. */
export function indexWarnings({ table, indexes, foreignKeys }: CatalogTable): string[] {
  if (table.type !== 'sharded') return []
  const missing = (columns: readonly string[], purpose: string): string[] =>
    isIndexed(indexes, columns)
      ? []
      : [
          `${table.name} has no index on (${columns.join(', ')}), ${purpose}, so a lookup by it reads the whole table; create one. A rebalance builds a temporary one where it needs it`,
        ]

  const others = foreignKeys.filter(({ columns }) => columns.join() !== table.key)
  return [
    ...missing([table.key], 'its shard key'),
    ...others.flatMap(({ columns }) => missing(columns, 'a foreign key')),
  ]
}

function uniqueWarnings({ table, indexes }: CatalogTable): string[] {
  if (table.type !== 'sharded') return []
  return indexes
    .filter(({ isUnique, columns }) => isUnique && !columns.includes(table.key))
    .map(
      ({ columns }) =>
        `the unique index on ${table.name} (${columns.join(', ')}) lacks the shard key ${table.key}, so it holds only within each shard; use values that cannot repeat, such as UUIDs, or keep them in a table that is sharded by them`,
    )
}

/** The application keeps running with an earlier `to` after `fenbu dal extend`, so its configuration may still have that. */
function shorteningWarnings(table: Table, old: Placement): string[] {
  const recorded = old.tables[table.name]
  if (!isExtension(specOf(table), recorded)) return []
  return [
    `${table.name} is recorded until ${intervalOf(recorded)!.to}, and the rebalance removes the periods after the configured to; configure the recorded date to keep them`,
  ]
}
