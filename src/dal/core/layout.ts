import { type Algorithm, type AlgorithmSpec, algorithmOf, type Interval, type Shard } from './algorithms.ts'

export interface ShardedTable {
  readonly type: 'sharded'
  readonly name: string
  readonly key: string
  readonly algorithm: Algorithm
}

export type Table =
  | ShardedTable
  /** Every source has a full copy. */
  | { readonly type: 'broadcast'; readonly name: string }
  | { readonly type: 'unsharded'; readonly name: string; readonly source: number }

/** A table as the layout records it. */
export type TableSpec =
  | { readonly type: 'sharded'; readonly key: string; readonly algorithm: AlgorithmSpec }
  | { readonly type: 'broadcast' }
  | { readonly type: 'unsharded'; readonly source: number }

/** The placement of all tables. A table that is not configured is in the first source. */
export class Layout {
  /** The names of the sources, in order. */
  readonly sources: readonly string[]
  readonly tables: ReadonlyMap<string, Table>
  /** The layout of `shards()`: each source is an ordinary database of an ORM, whose tables have no suffixes. */
  readonly isPlain: boolean
  readonly #byWord = new Map<string, Table>()
  readonly #byLetters: ReadonlyMap<string, Table>
  #extensions = 0

  constructor(sources: readonly string[], tables: readonly Table[]) {
    this.sources = sources
    this.tables = new Map(tables.map((table) => [table.name, table]))
    this.isPlain = tables.some((table) => table.type === 'sharded' && table.algorithm.spec.type === 'source')
    this.#byLetters = new Map(tables.map((table) => [lettersOf(table.name), table]))
    this.#indexNames()
  }

  /** Counts the changes of `adoptPeriods`. A plan that was made before one may lack the new periods. */
  get extensions(): number {
    return this.#extensions
  }

  /** Gives each interval the later `to` that a source has recorded. This is the only change that a running process accepts. */
  adoptPeriods(recorded: Readonly<Record<string, TableSpec>>): void {
    for (const table of this.tables.values()) {
      const spec = recorded[table.name]
      if (table.type !== 'sharded' || !isExtension(specOf(table), spec)) continue

      // In place, because bound tables and cached lookups share the instance.
      Object.assign(table.algorithm, algorithmOf(intervalOf(spec)!, this.sources.length))
      this.#extensions++
      this.#indexNames()
    }
  }

  #indexNames(): void {
    for (const table of this.tables.values()) {
      this.#byWord.set(table.name.toLowerCase(), table)
      for (const shard of this.shardsOf(table))
        this.#byWord.set(actualName(table.name, shard).toLowerCase(), table)
    }
  }

  /** The actual tables of a logical one. Their suffix is empty unless it is sharded, and in a plain layout. */
  shardsOf(table: Table): readonly Shard[] {
    if (table.type === 'sharded') return table.algorithm.shards
    if (table.type === 'unsharded') return [{ source: table.source, suffix: '' }]
    return this.sources.map((_, source) => ({ source, suffix: '' }))
  }

  /** For a name that is not configured, the table whose name differs from it only in case and underscores. */
  spelledLike(name: string): Table | undefined {
    return this.tables.has(name) ? undefined : this.#byLetters.get(lettersOf(name))
  }

  /** The configured tables whose logical or actual names occur as words in SQL text, in any case. */
  tablesIn(code: string): Table[] {
    const words = code.toLowerCase().match(/[\p{L}\p{N}_$]+/gu) ?? []
    return words.flatMap((word) => this.#byWord.get(word) ?? [])
  }
}

function lettersOf(name: string): string {
  return name.toLowerCase().replaceAll('_', '')
}

export function actualName(table: string, { suffix }: Shard): string {
  return suffix === '' ? table : `${table}_${suffix}`
}

/** True for a table with an actual table for each period. An operator retires the oldest by dropping their tables. */
export function hasPeriods(table: Table | undefined): boolean {
  return table?.type === 'sharded' && table.algorithm.spec.type === 'interval'
}

/**
 * The periods before the oldest one that exists. Any other missing table may be lost or under repair, so nothing
 * may skip it. A table that exists nowhere has no retired periods.
 */
export function retiredPeriods(table: Table, shards: readonly Shard[], oldest: Shard | undefined): Shard[] {
  return hasPeriods(table) && oldest ? shards.slice(0, shards.indexOf(oldest)) : []
}

export function specOf(table: Table): TableSpec {
  if (table.type === 'sharded') return { type: 'sharded', key: table.key, algorithm: table.algorithm.spec }
  return table.type === 'broadcast' ? { type: 'broadcast' } : { type: 'unsharded', source: table.source }
}

export function intervalOf(spec: TableSpec | undefined): Interval | undefined {
  return spec?.type === 'sharded' && spec.algorithm.type === 'interval' ? spec.algorithm : undefined
}

/** True if `later` differs from `earlier` only by a later `to`, so that each period of `earlier` keeps its table and source. */
export function isExtension(earlier: TableSpec | undefined, later: TableSpec | undefined): boolean {
  const shorter = intervalOf(earlier)
  const longer = intervalOf(later)
  if (!shorter || !longer || shorter.to >= longer.to) return false
  return JSON.stringify({ ...earlier, algorithm: { ...shorter, to: longer.to } }) === JSON.stringify(later)
}
