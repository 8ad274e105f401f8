import type { CreateTableNode, TableNode } from 'kysely'
import { actualName, ast, checkKeyKind, codeOf, type Layout, type Node } from '../core/index.ts'
import type { Cluster } from '../runtime/cluster.ts'

/**
 * Refuses a schema change that declares a shard key with a type which cannot be routed. A type that the engine cannot classify
 * in advance is checked by the first statement on the table.
 */
export async function checkKeyDefinition(
  { engine, sources }: Cluster,
  layout: Layout,
  root: Node,
): Promise<void> {
  const named = (root as { readonly table?: TableNode }).table
  const table = named && layout.tables.get(ast.tableName(named))
  if (table?.type !== 'sharded') return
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
