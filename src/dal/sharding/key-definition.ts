import type { CreateTableNode, TableNode } from 'kysely'
import {
  actualName,
  ast,
  checkKeyKind,
  codeOf,
  dalError,
  type IntegerRange,
  integerChangeOf,
  integerRangeOf,
  keyChangeError,
  keyColumnIn,
  type Layout,
  type Node,
  rulesOf,
  type ShardedTable,
} from '../core/index.ts'
import { quoted } from '../engines/session.ts'
import type { Cluster } from '../runtime/cluster.ts'

/**
 * Refuses a schema change that declares a shard key with a type which cannot be routed, or that could change its values. A type that
 * the engine cannot classify in advance is checked by the first statement on the table.
 */
export async function checkKeyDefinition(cluster: Cluster, layout: Layout, root: Node): Promise<void> {
  const { engine, sources } = cluster
  const named = (root as { readonly table?: TableNode }).table
  const table = named && layout.tables.get(ast.tableName(named))
  if (table?.type !== 'sharded') return

  for (const change of ast.nodesOf(root).map(integerChangeOf))
    if (change?.column === table.key) await checkIntegerKey(cluster, table, change)

  const definitions = ast.nodesOf(root).filter((node) => ast.is(node, 'ColumnDefinitionNode'))
  const key = definitions.find(({ column }) => column.column.name === table.key)
  if (!key) return
  const textOf = (nodes: readonly Node[]): string => {
    const { sql } = engine.compile(ast.joined([ast.raw``, ...nodes], ' '))
    // MySQL and SQLite also take the name of a collation as a string, which `codeOf` would remove.
    return codeOf(ast.raw([sql.replace(/\b(collate[\s=]*)'(\w+)'/gi, '$1 $2')])).trim()
  }
  const column = textOf([key.dataType, ...(key.frontModifiers ?? []), ...(key.endModifiers ?? [])])
  // That collation may belong to the expression.
  if (/\b(?:check|default)\s*\(.*\bcollate\b/is.test(column)) return
  const tableOptions = ast.is(root, 'CreateTableNode')
    ? textOf((root as CreateTableNode).endModifiers ?? [])
    : undefined
  const shard = table.algorithm.shards[0]!
  const kind = await sources[shard.source]!.control.use(async (session) => {
    const existing = await engine.sharding!.columnsOf(session, actualName(table.name, shard))
    // The statement then changes nothing, or is refused for another reason.
    if (existing.some(({ name }) => name === table.key)) return undefined
    return engine.sharding!.declaredKind(session, column, tableOptions)
  })
  if (kind) checkKeyKind(table, { kind, type: column })
}

/** Fails unless each actual table has an integer key whose values fit into the range. Outside strict mode, MySQL would clamp the others. */
async function checkIntegerKey(
  { engine, sources }: Cluster,
  table: ShardedTable,
  { min, max }: IntegerRange,
): Promise<void> {
  // SQLite cannot change the type of a column, and all its integers have 64 bits.
  if (rulesOf(engine.name).isFile) throw keyChangeError(table)

  for (const shard of table.algorithm.shards)
    await sources[shard.source]!.control.use(async (session) => {
      const actual = actualName(table.name, shard)
      const { kind, type } = keyColumnIn(table, await engine.sharding!.columnsOf(session, actual))
      if (kind !== 'integer') throw keyChangeError(table)

      const old = integerRangeOf(type)
      if (old && min <= old.min && old.max <= max) return

      const key = quoted(engine.name, table.key)
      const outside = await session.scalar(
        `select ${key} from ${quoted(engine.name, actual)} where ${key} < ${min} or ${key} > ${max} limit 1`,
      )
      if (outside !== undefined)
        throw dalError(
          'DAL_KEY_UPDATE',
          `${session.label}.${actual} has the shard key ${outside}, but the new type of ${table.key} holds only ${min} to ${max}; choose a wider type`,
        )
    })
}
