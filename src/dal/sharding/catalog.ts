import { isFenbuError } from '../../base/index.ts'
import { actualName, type Catalog, type ColumnInfo, type Layout, type Table } from '../core/index.ts'
import type { Cluster } from '../runtime/cluster.ts'
import { StarColumns } from './result-columns.ts'
import { SchemaWatch } from './schema-watch.ts'

/** True for a database of libc whose default collation is the order of code points. `to_jsonb` covers old servers. */
const IS_BINARY = `select (datcollate ~* '^(C|POSIX|C\\.UTF-?8)$' and pg_encoding_to_char(encoding) = 'UTF8'
  and coalesce(to_jsonb(d) ->> 'datlocprovider', 'c') <> 'i')::int from pg_database d where datname = current_database()`

/** Reads the columns of configured tables from one of their actual tables, and keeps them until a schema change is noticed. */
export class CatalogCache {
  readonly watch: SchemaWatch
  readonly stars: StarColumns
  readonly #cluster: Cluster
  readonly #layout: Layout
  readonly #tables = new Map<string, ReadonlyMap<string, ColumnInfo>>()
  readonly #isBinary: (boolean | undefined)[] = []

  readonly #replicaLagMs: number
  #version = 0
  #changedAtMs = -Infinity

  /** `replicaLagMs`: the longest time for which a replica may answer without a change that its primary has. */
  constructor(cluster: Cluster, layout: Layout, replicaLagMs: number) {
    this.#cluster = cluster
    this.#layout = layout
    this.#replicaLagMs = replicaLagMs
    this.stars = new StarColumns(cluster, layout)
    this.watch = new SchemaWatch(cluster, layout, async (source) => {
      this.#noteChange()
      const isInSource = (table: Table): boolean =>
        layout.shardsOf(table).some((shard) => shard.source === source)
      await this.reload([...layout.tables.values()].filter((table) => this.has(table) && isInSource(table)))
    })
  }

  /** A number that differs after each change, for prepared statements. Undefined while a replica may lack the last change. */
  get version(): number | undefined {
    const isSettled = this.#replicaLagMs === 0 || performance.now() - this.#changedAtMs > this.#replicaLagMs
    return isSettled ? this.#version : undefined
  }

  get catalog(): Catalog {
    return this.#tables
  }

  has(table: Table): boolean {
    return this.#tables.has(table.name) || !this.#layout.tables.has(table.name)
  }

  /** A table that does not exist stays missing, and is looked up again next time. */
  async load(tables: readonly Table[]): Promise<void> {
    await this.reload(tables.filter((table) => !this.has(table)))
  }

  /** The entry of a table is replaced only if its columns differ. */
  async reload(tables: readonly Table[]): Promise<void> {
    for (const table of tables) {
      if (!this.#layout.tables.has(table.name)) continue
      let [columns, version]: [ColumnInfo[], number?] = [[]]
      while (version !== this.#version) {
        version = this.#version
        columns = await this.#columnsOf(table)
      }
      const known = [...(this.#tables.get(table.name)?.values() ?? [])]
      if (columns.length === 0) this.#tables.delete(table.name)
      else if (JSON.stringify(known) !== JSON.stringify(columns))
        this.#tables.set(table.name, new Map(columns.map((column) => [column.name, column])))
    }
  }

  /** Returns a function that tells whether the columns of these tables have been replaced since. */
  observe(tables: readonly Table[]): () => boolean {
    const entries = tables.map(({ name }) => this.#tables.get(name))
    return () => tables.some(({ name }, at) => (this.#tables.get(name) ?? entries[at]) !== entries[at])
  }

  clear(): void {
    this.#noteChange()
    this.#tables.clear()
  }

  #noteChange(): void {
    this.#version++
    this.#changedAtMs = performance.now()
    this.#isBinary.length = 0
    this.stars.clear()
  }

  async isDefaultCollationBinary(sources: readonly number[]): Promise<boolean> {
    if (this.#cluster.engine.name !== 'postgres') return false
    for (const source of sources) {
      // Each answer is used at once, because a schema change clears the cache.
      this.#isBinary[source] ??=
        (await this.#cluster.sources[source]!.control.use((session) => session.scalar(IS_BINARY))) === '1'
      if (!this.#isBinary[source]) return false
    }
    return true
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
