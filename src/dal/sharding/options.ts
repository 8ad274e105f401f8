import type { Ids } from '../../id/index.ts'
import {
  booleanOption,
  checkFunction,
  checkKnownOptions,
  checkRecord,
  invalidOption,
  oneOfOption,
  stringOption,
  wholeNumberOption,
} from '../../platform/base/index.ts'
import { UserHook } from '../../platform/telemetry/index.ts'
import type { Transactions, TransactionsOptions } from '../../transaction/index.ts'
import {
  type Algorithm,
  type AlgorithmSpec,
  actualName,
  algorithmOf,
  fingerprintOf,
  type IntervalUnit,
  Layout,
  parseMs,
  type ShardFunction,
  type Table,
} from '../core/index.ts'
import type { BaseEngine, Engine, Engines } from '../engines/engine.ts'
import {
  DIALECT_OPTIONS,
  type DialectOptions,
  type ResolvedOptions,
  resolveOptions,
  type SourceOption,
} from '../options.ts'

const SHARD = new UserHook('the function shard of a table')

/** Fills a column in rows that leave it out. */
export interface IdOption {
  /** Name of the column to fill. */
  readonly column: string
  /** A generator of `fenbu/id`, such as `await app.ids('order')`, or a function such as `uuidV7`. */
  readonly from: Pick<Ids<unknown>, 'take'> | (() => unknown)
}

/** A table whose rows are spread by a key. Without `ranges`, `interval`, `shard` or `boundTo`, the key is hashed. */
export interface ShardedTableOptions {
  /** The shard key: a column that every row has and that never changes. */
  readonly key: string
  /** Actual tables in each source, for a hashed key or `shard`. Default 1, at most 64. */
  readonly tablesPerSource?: number
  /** For an integer key: one actual table for each range, in ascending order. The last one may leave out `below`. */
  readonly ranges?: readonly { readonly below?: number | bigint; readonly source: string }[]
  /** For a time key: one actual table for each period from `from` until `to` (`YYYY-MM-DD`, in UTC or as `utcOffset` stores it). Sources take turns. */
  readonly interval?: {
    /** Length of one period. */
    readonly unit: IntervalUnit
    /** Start of the first period, as `YYYY-MM-DD`. */
    readonly from: string
    /** Date until which there are tables, as `YYYY-MM-DD`. `fenbu dal extend` records a later one, which every process adopts. */
    readonly to: string
  }
  /** Returns the index of a key's shard, from 0 to `shards - 1`. The key is given as text. It must be deterministic. */
  readonly shard?: ShardFunction
  /** Another sharded table. Rows of both with equal keys are in the same shard, so they can be joined. */
  readonly boundTo?: string
  /** Generates a column's value for inserted rows that leave it out. Default: none is generated. */
  readonly id?: IdOption
}

/** `'broadcast'`: a full copy in every source. `{ source }`: only there. A table that is not listed is in the first source. */
export type TableOption = ShardedTableOptions | 'broadcast' | { readonly source: string }

export interface ShardedOptions extends DialectOptions {
  /** The databases by name, all of one engine. Their order is part of the layout: add new ones at the end. */
  readonly sources: Readonly<Record<string, SourceOption>>
  /** The placement of each table, by its logical name. A table that is not listed is in the first source. */
  readonly tables: Readonly<Record<string, TableOption>>
  /**
   * Makes a write to several sources atomic. Either the options of `connect` of `fenbu/transaction` without `databases`, or
   * its result, whose databases include the sources under their names.
   */
  readonly transactions?:
    | Transactions
    | Omit<TransactionsOptions, 'databases' | 'keys' | 'topics' | 'batchSize' | 'batchBytes' | 'relay'>
  /** Without `transactions`: commit in one source after the other. A crash between the commits leaves a partial write. */
  readonly crossSourceWrites?: 'best-effort'
  /** Most rows that one merge holds in memory. Default 100,000. It does not limit `stream()` without aggregates. */
  readonly maxMergeRows?: number
  /**
   * PostgreSQL: prepare recurring reads of sharded tables outside transactions. Default true; behind a pooler nothing is
   * prepared. Turn it off if a generic plan is slow for skewed data.
   */
  readonly prepare?: boolean
  /** Whether fenbu's own tables are created if missing. Default true. If false, `ENGINE_TABLE_MISSING` reports them. */
  readonly createTables?: boolean
}

export interface ResolvedShardedOptions<Kind extends BaseEngine = Engine> extends ResolvedOptions<Kind> {
  readonly layout: Layout
  readonly ids: ReadonlyMap<string, IdOption>
  readonly transactions: ShardedOptions['transactions']
  readonly isBestEffort: boolean
  readonly maxMergeRows: number
  readonly prepare: boolean
  readonly createTables: boolean
}

const WHERE = 'sharded'
const SOURCES_MAX = 256
/** SQLite allows 500 arms in a UNION, and a fan-out has one for each actual table of a source. */
const TABLES_PER_SOURCE_MAX = 500

export function resolveShardedOptions<Kind extends BaseEngine>(
  options: ShardedOptions,
  engines: Engines<Kind>,
): ResolvedShardedOptions<Kind> {
  checkKnownOptions(WHERE, options, [
    'sources',
    'tables',
    'transactions',
    'crossSourceWrites',
    'maxMergeRows',
    'prepare',
    'createTables',
    ...DIALECT_OPTIONS,
  ])
  const { sources, tables, transactions, crossSourceWrites } = options
  const names = sourceNamesOf(WHERE, sources)
  checkRecord(WHERE, 'tables', tables, "{ name: { key: 'column' }, … }")
  const resolved = resolveOptions(WHERE, Object.entries(sources), options, engines)
  if (!resolved.engine.sharding)
    throw invalidOption(WHERE, 'the engine', resolved.engine.name, 'PostgreSQL, MySQL, MariaDB or SQLite')
  if (transactions !== undefined)
    checkRecord(WHERE, 'transactions', transactions, '{ log: url }, or the result of connect()')
  if (crossSourceWrites !== undefined && (crossSourceWrites !== 'best-effort' || transactions))
    throw invalidOption(
      WHERE,
      'crossSourceWrites',
      crossSourceWrites,
      "'best-effort', and only without transactions",
    )
  return {
    ...resolved,
    layout: layoutOf(names, tables),
    ids: new Map(Object.entries(tables).flatMap(([name, table]) => idOf(name, table as ShardedTableOptions))),
    transactions,
    prepare: booleanOption(WHERE, 'prepare', options.prepare, true),
    createTables: booleanOption(WHERE, 'createTables', options.createTables, true),
    isBestEffort: crossSourceWrites !== undefined,
    maxMergeRows: wholeNumberOption(WHERE, 'maxMergeRows', options.maxMergeRows, 100_000, 1),
  }
}

export function sourceNamesOf(where: string, sources: object): string[] {
  checkRecord(where, 'sources', sources, '{ name: url, … }')
  const names = Object.keys(sources)
  if (names.length === 0 || names.length > SOURCES_MAX)
    throw invalidOption(where, 'sources', sources, `1 to ${SOURCES_MAX} sources`)
  // JavaScript would sort names that are numbers, and the order of the sources matters.
  for (const name of names)
    if (!/^[a-z][\w-]{0,29}$/i.test(name))
      throw invalidOption(
        where,
        'the name of a source',
        name,
        'a letter, then up to 29 letters, digits, _ and -',
      )
  return names
}

export function checkTableName(where: string, name: string): void {
  if (!/^[\p{L}_][\p{L}\p{N}_]*$/u.test(name) || Buffer.byteLength(name) > 54 || name.startsWith('fenbu_'))
    throw invalidOption(
      where,
      'the name of a table',
      name,
      'up to 54 bytes of letters, digits and _, not starting with fenbu_',
    )
}

function layoutOf(sources: readonly string[], options: ShardedOptions['tables']): Layout {
  const algorithms = new Map<string, Algorithm>()
  const algorithmFor = (name: string, path: readonly string[]): Algorithm => {
    const table = options[name] as ShardedTableOptions | undefined
    if (!table?.key || path.includes(name))
      throw invalidOption(
        WHERE,
        `tables.${path.at(-1)}.boundTo`,
        name,
        'a sharded table that is not bound to this one',
      )
    if (!algorithms.has(name)) {
      const own = (): Algorithm =>
        algorithmOf(
          specOf(`tables.${name}`, table, sources),
          sources.length,
          table.shard && watched(table.shard),
        )
      algorithms.set(name, table.boundTo === undefined ? own() : algorithmFor(table.boundTo, [...path, name]))
    }
    return algorithms.get(name)!
  }
  const tables = Object.entries(options).map(([name, table]): Table => {
    const where = `tables.${name}`
    checkTableName(WHERE, name)
    if (table === 'broadcast') return { type: 'broadcast', name }
    checkRecord(WHERE, where, table, "{ key }, { source } or 'broadcast'")
    if ('source' in table) {
      checkKnownOptions(`${WHERE}: ${where}`, table, ['source'])
      return { type: 'unsharded', name, source: sourceIndex(`${where}.source`, table.source, sources) }
    }
    checkKnownOptions(`${WHERE}: ${where}`, table, [
      'key',
      'tablesPerSource',
      'ranges',
      'interval',
      'shard',
      'boundTo',
      'id',
    ])
    const chosen = [table.ranges, table.interval, table.boundTo, table.shard ?? table.tablesPerSource]
    if (chosen.filter((option) => option !== undefined).length > 1)
      throw invalidOption(
        WHERE,
        where,
        table,
        'only one of ranges, interval, boundTo, and tablesPerSource with or without shard',
      )
    const key = stringOption(WHERE, `${where}.key`, table.key ?? null, '')
    return { type: 'sharded', name, key, algorithm: algorithmFor(name, []) }
  })
  const layout = new Layout(sources, tables)
  for (const table of tables) {
    const clash = layout
      .shardsOf(table)
      .find((shard) => shard.suffix !== '' && layout.tables.has(actualName(table.name, shard)))
    if (clash)
      throw invalidOption(
        WHERE,
        'the name of a table',
        actualName(table.name, clash),
        `any but an actual table of ${table.name}`,
      )
  }
  return layout
}

function specOf(
  where: string,
  { ranges, interval, shard, tablesPerSource: given }: ShardedTableOptions,
  sources: readonly string[],
): AlgorithmSpec {
  if (ranges !== undefined) return rangeSpec(`${where}.ranges`, ranges, sources)
  if (interval !== undefined) {
    checkKnownOptions(`${WHERE}: ${where}.interval`, interval, ['unit', 'from', 'to'])
    const unit = oneOfOption<IntervalUnit>(WHERE, `${where}.interval.unit`, interval.unit ?? null, 'month', [
      'day',
      'month',
      'year',
    ])
    const [fromMs, toMs] = [interval.from, interval.to].map((date) =>
      /^[1-9]\d{3}-\d\d-\d\d$/.test(date) ? parseMs(date) : undefined,
    )
    const periods = (toMs! - fromMs!) / 86_400_000 / { day: 1, month: 30.4, year: 365 }[unit]
    if (!(periods > 0 && periods < (TABLES_PER_SOURCE_MAX - 2) * sources.length))
      throw invalidOption(
        WHERE,
        `${where}.interval`,
        `${interval.from} to ${interval.to}`,
        `dates as YYYY-MM-DD, ascending, with fewer than ${TABLES_PER_SOURCE_MAX - 2} periods for each source`,
      )
    return { type: 'interval', unit, from: interval.from, to: interval.to }
  }
  const tablesPerSource = wholeNumberOption(WHERE, `${where}.tablesPerSource`, given, 1, 1, 64)
  if (shard === undefined) return { type: 'hash', tablesPerSource }
  checkFunction(WHERE, `${where}.shard`, shard)
  return {
    type: 'function',
    tablesPerSource,
    fingerprint: fingerprintOf(watched(shard), tablesPerSource * sources.length),
  }
}

function rangeSpec(
  where: string,
  ranges: NonNullable<ShardedTableOptions['ranges']>,
  sources: readonly string[],
): AlgorithmSpec {
  if (!Array.isArray(ranges) || ranges.length === 0 || ranges.length > TABLES_PER_SOURCE_MAX)
    throw invalidOption(WHERE, where, ranges, `a list of 1 to ${TABLES_PER_SOURCE_MAX} of { below, source }`)
  const checked = ranges.map((range, at) => {
    checkKnownOptions(`${WHERE}: ${where}[${at}]`, range, ['below', 'source'])
    const { below } = range
    const source = sourceIndex(`${where}[${at}].source`, range.source, sources)
    if (below === undefined && at === ranges.length - 1) return { source }
    if (
      (typeof below === 'bigint' || Number.isSafeInteger(below)) &&
      (at === 0 || below > ranges[at - 1].below)
    )
      return { below: String(below), source }
    throw invalidOption(WHERE, `${where}[${at}].below`, below, 'an integer above that of the previous range')
  })
  return { type: 'range', ranges: checked }
}

function sourceIndex(where: string, name: string, sources: readonly string[]): number {
  return sources.indexOf(oneOfOption(WHERE, where, name ?? null, '', sources))
}

function idOf(name: string, { id }: ShardedTableOptions): [string, IdOption][] {
  if (id === undefined) return []
  const where = `tables.${name}.id`
  checkKnownOptions(`${WHERE}: ${where}`, id, ['column', 'from'])
  stringOption(WHERE, `${where}.column`, id.column ?? null, '')
  if (typeof id.from !== 'function' && typeof id.from?.take !== 'function')
    throw invalidOption(
      WHERE,
      `${where}.from`,
      id.from,
      'a generator of fenbu/id (await it first), or a function',
    )
  return [[name, id]]
}

function watched(shard: ShardFunction): ShardFunction {
  return (key, shards) => SHARD.value(shard, shard(key, shards))
}
