import type { DatabaseIntrospector, DatabaseMetadataOptions, Kysely, TableMetadata } from 'kysely'
import { actualName, hasPeriods } from '../../core/index.ts'
import { route } from '../../runtime/query.ts'
import type { ShardRouter } from './shard-router.ts'

/** Lists each logical table once, and hides the actual tables and those of fenbu. */
export function logicalIntrospector(
  first: DatabaseIntrospector,
  db: Kysely<unknown>,
  { cluster, layout }: ShardRouter,
): DatabaseIntrospector {
  const getTables = async (options?: DatabaseMetadataOptions): Promise<TableMetadata[]> => {
    // The actual tables that can stand for the logical ones which are not listed yet. Any period may be retired.
    let homes = [...layout.tables.values()].flatMap((table) =>
      layout
        .shardsOf(table)
        .slice(0, hasPeriods(table) ? undefined : 1)
        .map((shard) => ({ name: table.name, shard })),
    )
    const tables: TableMetadata[] = []
    for (const source of new Set([0, ...homes.map(({ shard }) => shard.source)])) {
      if (source > 0 && !homes.some(({ shard }) => shard.source === source)) continue
      const hinted = db.withPlugin(route({ source: layout.sources[source]!, primary: true }))
      for (const table of await cluster.engine.createIntrospector(hinted).getTables(options)) {
        const home = homes.find(
          ({ name, shard }) => shard.source === source && actualName(name, shard) === table.name,
        )
        const isPlain =
          source === 0 && layout.tablesIn(table.name).length === 0 && !table.name.startsWith('fenbu_')
        if (home || isPlain) tables.push({ ...table, name: home?.name ?? table.name })
        if (home) homes = homes.filter(({ name }) => name !== home.name)
      }
    }
    return tables
  }
  // Kysely 0.29 has dropped getMetadata.
  const getMetadata = async (options?: DatabaseMetadataOptions) => ({ tables: await getTables(options) })
  return { getSchemas: () => first.getSchemas(), getTables, getMetadata } as DatabaseIntrospector
}
