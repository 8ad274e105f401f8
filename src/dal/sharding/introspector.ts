import type { DatabaseIntrospector, DatabaseMetadataOptions, Kysely, TableMetadata } from 'kysely'
import { actualName } from '../core/index.ts'
import { route } from '../runtime/query.ts'
import type { ShardRouter } from './shard-router.ts'

/** Lists each logical table once, and hides the actual tables and those of fenbu. */
export function logicalIntrospector(
  first: DatabaseIntrospector,
  db: Kysely<unknown>,
  { cluster, layout }: ShardRouter,
): DatabaseIntrospector {
  const getTables = async (options?: DatabaseMetadataOptions): Promise<TableMetadata[]> => {
    const homes = [...layout.tables.values()].map((table) => ({
      name: table.name,
      shard: layout.shardsOf(table)[0]!,
    }))
    const tables: TableMetadata[] = []
    for (const source of new Set([0, ...homes.map(({ shard }) => shard.source)])) {
      const hinted = db.withPlugin(route({ source: layout.sources[source]!, primary: true }))
      for (const table of await cluster.engine.createIntrospector(hinted).getTables(options)) {
        const home = homes.find(
          ({ name, shard }) => shard.source === source && actualName(name, shard) === table.name,
        )
        const isPlain =
          source === 0 && layout.tablesIn(table.name).length === 0 && !table.name.startsWith('fenbu_')
        if (home || isPlain) tables.push({ ...table, name: home?.name ?? table.name })
      }
    }
    return tables
  }
  // Kysely 0.29 has dropped getMetadata.
  const getMetadata = async (options?: DatabaseMetadataOptions) => ({ tables: await getTables(options) })
  return { getSchemas: () => first.getSchemas(), getTables, getMetadata } as DatabaseIntrospector
}
