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
  type Table,
} from '../../core/index.ts'
import { quoted } from '../../engines/session.ts'
import type { Cluster } from '../../runtime/cluster.ts'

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

/** True if a schema change gives the key of a sharded table an integer type. */
export function changesIntegerKey(table: Table | undefined, root: Node): boolean {
  return (
    table?.type === 'sharded' && ast.nodesOf(root).some((node) => integerChangeOf(node)?.column === table.key)
  )
}

/**
 * Fails unless each actual table has an integer key whose values fit into the range. MySQL may clamp a key that another process
 * still routes by the old type, so there a table with rows takes only a type that holds all values of the old one.
 */
async function checkIntegerKey(
  { engine, sources }: Cluster,
  table: ShardedTable,
  { min, max }: IntegerRange,
): Promise<void> {
  // SQLite cannot change the type of a column, and all its integers have 64 bits.
  if (rulesOf(engine.name).isFile) throw keyChangeError(table)

  let clampedType: string | undefined
  let hasBegun = false
  for (const shard of table.algorithm.shards)
    await sources[shard.source]!.control.use(async (session) => {
      const actual = actualName(table.name, shard)
      const { kind, type, cutsToFit } = keyColumnIn(table, await engine.sharding!.columnsOf(session, actual))
      if (kind !== 'integer') throw keyChangeError(table)

      const old = integerRangeOf(type)
      hasBegun ||= old?.min === min && old.max === max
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
      if (cutsToFit && (await session.scalar(`select 1 from ${quoted(engine.name, actual)} limit 1`)))
        clampedType = type
    })

  // A change that has reached some shards must be able to end.
  if (clampedType && !hasBegun)
    throw dalError(
      'DAL_KEY_UPDATE',
      `the new type of ${table.name}.${table.key} holds only ${min} to ${max}, so MySQL could clamp a key of ${clampedType} that another process inserts meanwhile; choose a type that holds all values of the old one`,
    )
}
