import type { Algorithm, AlgorithmSpec, Shard } from './algorithms.ts'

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

  constructor(sources: readonly string[], tables: readonly Table[]) {
    this.sources = sources
    this.tables = new Map(tables.map((table) => [table.name, table]))
    this.isPlain = tables.some((table) => table.type === 'sharded' && table.algorithm.spec.type === 'source')
    this.#byLetters = new Map(tables.map((table) => [lettersOf(table.name), table]))
    for (const table of tables) {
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
