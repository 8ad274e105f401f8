import {
  booleanOption,
  checkKnownOptions,
  checkRecord,
  invalidOption,
  stringOption,
} from '../../platform/base/index.ts'
import { type Algorithm, algorithmOf, Layout, type Table } from '../core/index.ts'
import { BASE_ENGINES } from '../engines/base-engines.ts'
import type { BaseEngine } from '../engines/engine.ts'
import { type ResolvedOptions, resolveOptions } from '../options.ts'
import { checkTableName, sourceNamesOf } from '../sharding/options.ts'
import type { ShardsOptions, ShardsTable } from './api.ts'

export interface ResolvedShardsOptions extends ResolvedOptions<BaseEngine> {
  readonly layout: Layout
  /** The tables whose rows never move. The layout does not record them. */
  readonly local: ReadonlySet<string>
  readonly createTables: boolean
}

const WHERE = 'shards'

/** Does not check `client`, which the commands do not need. */
export function resolveShardsOptions(options: Omit<ShardsOptions, 'client'>): ResolvedShardsOptions {
  checkKnownOptions(WHERE, options, ['sources', 'tables', 'client', 'createTables', 'connectTimeoutMs'])
  const { sources, tables } = options

  const names = sourceNamesOf(WHERE, sources)
  for (const [name, url] of Object.entries(sources))
    if (typeof url !== 'string' && !(url instanceof URL))
      throw invalidOption(WHERE, `sources.${name}`, url && typeof url, 'the URL of a database')

  checkRecord(WHERE, 'tables', tables, "{ name: { key: 'column' }, … }")
  const algorithm = algorithmOf({ type: 'source' }, names.length)
  const placed = Object.entries(tables).flatMap(([name, table]) =>
    table === 'local' ? [] : [placedTable(name, table, algorithm)],
  )
  const layout = new Layout(names, placed)
  if (!layout.isPlain)
    throw invalidOption(WHERE, 'tables', tables, "at least one table with { key: 'column' }")

  return {
    ...resolveOptions(WHERE, Object.entries(sources), options, BASE_ENGINES),
    layout,
    local: new Set(Object.keys(tables).filter((name) => tables[name] === 'local')),
    createTables: booleanOption(WHERE, 'createTables', options.createTables, false),
  }
}

function placedTable(name: string, table: Exclude<ShardsTable, 'local'>, algorithm: Algorithm): Table {
  const where = `tables.${name}`
  checkTableName(WHERE, name)
  if (name === '_prisma_migrations' || name === '__drizzle_migrations')
    throw invalidOption(WHERE, where, table, "no entry, or 'local': each source records its own migrations")
  if (table === 'broadcast') return { type: 'broadcast', name }

  checkRecord(WHERE, where, table, "{ key }, 'broadcast' or 'local'")
  checkKnownOptions(`${WHERE}: ${where}`, table, ['key'])
  const key = stringOption(WHERE, `${where}.key`, table.key ?? null, '')
  return { type: 'sharded', name, key, algorithm }
}
