import {
  actualName,
  type Catalog,
  type ColumnInfo,
  type DefaultCollation,
  type Layout,
  type Table,
} from '../../core/index.ts'
import type { Cluster } from '../../runtime/cluster.ts'
import { isOutage } from '../../runtime/server-health.ts'
import { StarColumns } from './result-columns.ts'
import { SchemaWatch } from './schema-watch.ts'

/**
 * `binary` for a database of libc whose default collation is the order of code points, and otherwise the settings of its locale.
 * `to_jsonb` covers the columns that only some versions have.
 */
const COLLATION = `select case when datcollate ~* '^(C|POSIX|C\\.UTF-?8)$' and pg_encoding_to_char(encoding) = 'UTF8' and provider <> 'i'
  then 'binary' else concat_ws(' ', encoding, provider, coalesce(locale, lower(replace(datcollate::text, '-', ''))), rules) end
from pg_database d, lateral (select coalesce(j ->> 'datlocprovider', 'c'), coalesce(j ->> 'datlocale', j ->> 'daticulocale'),
  j ->> 'daticurules' from to_jsonb(d) j) as l(provider, locale, rules) where datname = current_database()`

/** Reads the columns of configured tables from one of their actual tables, and keeps them until a schema change is noticed. */
export class CatalogCache {
  readonly watch: SchemaWatch
  readonly stars: StarColumns
  readonly #cluster: Cluster
  readonly #layout: Layout
  readonly #tables = new Map<string, ReadonlyMap<string, ColumnInfo>>()
  readonly #collations: (string | undefined)[] = []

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

      // A change that is noticed during the read may have come after it.
      let columns: ColumnInfo[] = []
      let version: number | undefined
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
    this.#collations.length = 0
    this.stars.clear()
  }

  /** Only for PostgreSQL. */
  async defaultCollation(sources: readonly number[]): Promise<DefaultCollation> {
    const found = new Set<string>()
    for (const source of sources) {
      // Each answer is used at once, because a schema change clears the cache.
      this.#collations[source] ??= String(
        await this.#cluster.inspect(source, (session) => session.scalar(COLLATION)),
      )
      found.add(this.#collations[source])
    }
    return found.size > 1 ? 'mixed' : found.has('binary') ? 'binary' : 'shared'
  }

  /** Asks the next source if one is down or lacks the table, and an overdue source last. */
  async #columnsOf(table: Table): Promise<ColumnInfo[]> {
    const rankOf = (source: number): number => Number(this.#cluster.sources[source]!.health.isOverdue)
    const sources = new Set(this.#layout.shardsOf(table).map(({ source }) => source))

    let outage: unknown
    let hasAnswer = false
    for (const source of [...sources].sort((a, b) => rankOf(a) - rankOf(b))) {
      try {
        const columns = await this.#columnsIn(source, table)
        if (columns.length > 0) return columns
        hasAnswer = true
      } catch (error) {
        if (!isOutage(error)) throw error
        outage = error
      }
    }
    if (!hasAnswer) throw outage
    return []
  }

  /** If the first actual table is missing, the search goes on from the last, because the oldest periods are retired first. */
  async #columnsIn(source: number, table: Table): Promise<ColumnInfo[]> {
    const shards = this.#layout.shardsOf(table).filter((shard) => shard.source === source)
    for (const shard of [...shards.slice(0, 1), ...shards.slice(1).reverse()]) {
      const columns = await this.#cluster.inspect(source, (session) =>
        this.#cluster.engine.sharding!.columnsOf(session, actualName(table.name, shard)),
      )
      if (columns.length > 0) return columns
    }
    return []
  }
}
