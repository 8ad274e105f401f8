import { isFenbuError } from '../../base/index.ts'
import { actualName, type Catalog, type ColumnInfo, type Layout, type Table } from '../core/index.ts'
import type { Cluster } from '../runtime/cluster.ts'

/** True for a database of libc whose default collation is the order of code points. `to_jsonb` covers old servers. */
const IS_BINARY = `select (datcollate ~* '^(C|POSIX|C\\.UTF-?8)$' and pg_encoding_to_char(encoding) = 'UTF8'
  and coalesce(to_jsonb(d) ->> 'datlocprovider', 'c') <> 'i')::int from pg_database d where datname = current_database()`

/** Reads the columns of configured tables from one of their actual tables, and keeps them until the next schema change. */
export class CatalogCache {
  readonly #cluster: Cluster
  readonly #layout: Layout
  readonly #tables = new Map<string, ReadonlyMap<string, ColumnInfo>>()
  readonly #isBinary: (boolean | undefined)[] = []

  constructor(cluster: Cluster, layout: Layout) {
    this.#cluster = cluster
    this.#layout = layout
  }

  get catalog(): Catalog {
    return this.#tables
  }

  has(table: Table): boolean {
    return this.#tables.has(table.name) || !this.#layout.tables.has(table.name)
  }

  /** A table that does not exist stays missing, and is looked up again next time. */
  async load(tables: readonly Table[]): Promise<void> {
    for (const table of tables) {
      const columns = this.has(table) ? [] : await this.#columnsOf(table)
      if (columns.length > 0)
        this.#tables.set(table.name, new Map(columns.map((column) => [column.name, column])))
    }
  }

  clear(): void {
    this.#tables.clear()
  }

  async isDefaultCollationBinary(sources: readonly number[]): Promise<boolean> {
    if (this.#cluster.engine.name !== 'postgres') return false
    for (const source of sources)
      this.#isBinary[source] ??=
        (await this.#cluster.sources[source]!.control.use((session) => session.scalar(IS_BINARY))) === '1'
    return sources.every((source) => this.#isBinary[source])
  }

  /** Asks the next source if one is down. */
  async #columnsOf(table: Table): Promise<ColumnInfo[]> {
    const { engine, sources } = this.#cluster
    const shards = this.#layout
      .shardsOf(table)
      .filter((shard, at, all) => all.findIndex(({ source }) => source === shard.source) === at)
    for (const shard of shards) {
      try {
        return await sources[shard.source]!.control.use((session) =>
          engine.sharding!.columnsOf(session, actualName(table.name, shard)),
        )
      } catch (error) {
        const isDown = isFenbuError(error, 'DAL_UNAVAILABLE') || isFenbuError(error, 'DAL_CONNECTION_LOST')
        if (!isDown || shard === shards.at(-1)) throw error
      }
    }
    return []
  }
}
