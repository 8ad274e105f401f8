import type * as K from 'kysely'
import { columnOf, is, type Node, nodesOf, tableName } from './ast.ts'
import { createdNameOf, existingNameOf } from './ddl-effect.ts'
import { dalError } from './errors.ts'
import { integerChangeOf } from './integer-types.ts'
import type { Layout, ShardedTable, Table } from './layout.ts'
import { codeOf } from './raw-sql.ts'
import {
  counterError,
  type ForeignKeyRule,
  foreignKeyError,
  keyChangeError,
  nameError,
  uniqueError,
  viewError,
  withinShardError,
} from './table-rules.ts'

const RAW_CONSTRAINT = /\b(?:unique|primary\s+key|references|exclude|auto_?increment|identity)\b/i

export interface DdlPlan {
  /** The statement runs once for each actual table. Undefined for a schema or a type, which every source gets. */
  readonly table: Table | undefined
  /** The names of indexes and constraints. Each actual table gets its own, with the suffix of its shard. */
  readonly suffixed: readonly Node[]
  /** The name of the index that it creates. */
  readonly index: string | undefined
  /** The tables that its foreign keys refer to. */
  readonly references: readonly string[]
}

/**
 * Decides where a schema change runs, and refuses constraints that shards cannot enforce. `tableOfIndex` names the table of
 * an index for `dropIndex` without `on`.
 */
export function planDdl(
  root: Node,
  layout: Layout,
  tableOfIndex: (index: string) => string | undefined,
): DdlPlan {
  const tableOf = (name: string): Table => layout.tables.get(name) ?? { type: 'unsharded', name, source: 0 }
  if (/^(?:Create|Drop|Alter)(?:Schema|Type)Node$/.test(root.kind))
    return { table: undefined, suffixed: [], index: undefined, references: [] }

  const { table: named } = root as K.CreateIndexNode
  const indexed = !named && is(root, 'DropIndexNode') ? tableOfIndex(root.name.identifier.name) : undefined
  const table = tableOf(named ? tableName(named) : (indexed ?? ''))
  if (named?.table.schema && layout.tables.has(table.name))
    throw unsupported(
      `${table.name} is named with a schema; select the schema in the URL of each source instead`,
    )

  const nodes = nodesOf(root)
  const references = nodes.flatMap(foreignKeyOf)
  for (const reference of references) throwIfAny(foreignKeyError(table, tableOf(reference.table), reference))
  checkOtherTables(root, table, layout)
  if (table.type === 'sharded') for (const node of nodes) checkShardedDefinition(node, table)

  const suffixed = table.type === 'sharded' ? nodes.flatMap(namesOf) : []
  const index = is(root, 'CreateIndexNode') ? root.name.name : undefined
  return { table, suffixed, index, references: references.map((reference) => reference.table) }
}

interface ForeignKey extends ForeignKeyRule {
  /** The parent. */
  readonly table: string
}

function foreignKeyOf(node: Node): ForeignKey[] {
  if (!(is(node, 'ColumnDefinitionNode') || is(node, 'ForeignKeyConstraintNode')) || !node.references)
    return []
  const { references } = node
  const isColumn = is(node, 'ColumnDefinitionNode')
  const columns = columnNames(isColumn ? [node.column] : node.columns)
  const { onUpdate, onDelete } = isColumn ? references : node
  return [
    {
      columns,
      table: tableName(references.table),
      targets: columnNames(references.columns),
      onUpdate,
      onDelete,
    },
  ]
}

/** Refuses renames, views and `create table … as` that involve a table with several copies or shards. */
function checkOtherTables(root: Node, table: Table, layout: Layout): void {
  const isSpread = (each: Table | undefined): each is Table => each !== undefined && each.type !== 'unsharded'
  if (is(root, 'AlterTableNode') && (root.renameTo ?? root.setSchema)) {
    const configured =
      layout.tables.get(table.name) ?? (root.renameTo && layout.tables.get(tableName(root.renameTo)))
    if (configured)
      throw unsupported(
        `${configured.name} is configured by name and cannot be renamed; copy its rows to a new table`,
      )
  }
  if (is(root, 'CreateTableNode') && (root.selectQuery ?? root.temporary) && isSpread(table))
    throw unsupported(
      `${table.name} cannot be temporary or created from a query; create it, then insert the rows`,
    )

  const query = (root as K.CreateViewNode).as ?? (root as K.CreateTableNode).selectQuery
  const used = (query ? nodesOf(query) : []).flatMap((node) => {
    if (is(node, 'RawNode')) return layout.tablesIn(codeOf(node))
    return is(node, 'TableNode') ? (layout.tables.get(tableName(node)) ?? []) : []
  })
  const sharded = used.find(({ type }) => type === 'sharded')
  if (sharded) throw viewError(sharded, 'a view or table')
}

function checkShardedDefinition(node: Node, table: ShardedTable): void {
  const { key } = table
  const columns = uniqueColumnsOf(node)
  if (columns) throwIfAny(uniqueError(table, columns))
  if (is(node, 'RawNode') && RAW_CONSTRAINT.test(codeOf(node)))
    throw withinShardError(table, 'a constraint in raw SQL', 'declare it with the schema builder')

  if (is(node, 'ColumnDefinitionNode')) {
    const type = is(node.dataType, 'RawNode')
      ? codeOf(node.dataType)
      : (node.dataType as K.DataTypeNode).dataType
    if (node.autoIncrement || node.identity || node.generated?.identity || /serial/i.test(type))
      throw counterError(table, node.column.column.name)
    if (node.generated && node.column.column.name === key) throw keyChangeError(table)
  }

  const changesColumn =
    is(node, 'DropColumnNode') ||
    is(node, 'RenameColumnNode') ||
    (is(node, 'AlterColumnNode') && node.dataType)
  const column = changesColumn ? (node as K.DropColumnNode).column : undefined
  const modified = node.kind === 'ModifyColumnNode' ? (node as K.ModifyColumnNode).column.column : undefined
  // The shard of an integer does not depend on its type. `checkKeyDefinition` checks that the key is one already.
  if ((column ?? modified)?.column.name === key && !integerChangeOf(node)) throw keyChangeError(table)

  const created = createdNameOf(node)
  if (created) throwIfAny(nameError(table, created.name))
}

function uniqueColumnsOf(node: Node): readonly string[] | undefined {
  if (is(node, 'ColumnDefinitionNode'))
    return node.primaryKey || node.unique ? columnNames([node.column]) : undefined
  if (is(node, 'PrimaryKeyConstraintNode') || is(node, 'UniqueConstraintNode'))
    return columnNames(node.columns)
  const isIndex = is(node, 'CreateIndexNode') || is(node, 'AddIndexNode')
  return isIndex && node.unique ? columnNames(node.columns ?? []) : undefined
}

function columnNames(nodes: readonly Node[]): string[] {
  return nodes.map((node) => columnOf((node as K.OrderByItemNode).orderBy ?? node)?.column ?? 'expression')
}

function namesOf(node: Node): K.IdentifierNode[] {
  return [existingNameOf(node), createdNameOf(node)].filter((name) => name !== undefined)
}

function throwIfAny(error: Error | undefined): void {
  if (error) throw error
}

function unsupported(message: string): Error {
  return dalError('DAL_UNSUPPORTED', message)
}
