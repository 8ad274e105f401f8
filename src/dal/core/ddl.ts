import type * as K from 'kysely'
import { columnOf, is, type Node, nodesOf, tableName } from './ast.ts'
import { isLongName, NAME_BYTES_MAX } from './constraint-names.ts'
import { createdNameOf, existingNameOf } from './ddl-effect.ts'
import { dalError } from './errors.ts'
import type { Layout, ShardedTable, Table } from './layout.ts'
import { codeOf } from './raw-sql.ts'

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
  const name = named
    ? tableName(named)
    : is(root, 'DropIndexNode')
      ? tableOfIndex(root.name.identifier.name)
      : undefined
  const table = tableOf(name ?? '')
  if (named?.table.schema && layout.tables.has(table.name))
    throw unsupported(
      `${table.name} is named with a schema; select the schema in the URL of each source instead`,
    )
  const nodes = nodesOf(root)
  const references = nodes.flatMap(foreignKeyOf)
  for (const reference of references) checkForeignKey(table, tableOf(reference.table), reference)
  checkOtherTables(root, table, layout)
  if (table.type === 'sharded') for (const node of nodes) checkShardedDefinition(node, table)
  const suffixed = table.type === 'sharded' ? nodes.flatMap(namesOf) : []
  for (const each of table.type === 'sharded' ? nodes.flatMap((node) => createdNameOf(node) ?? []) : [])
    if (isLongName(each.name))
      throw unsupported(
        `the name ${each.name} on ${table.name} is longer than ${NAME_BYTES_MAX} bytes; shorten it`,
      )
  const index = is(root, 'CreateIndexNode') ? root.name.name : undefined
  return { table, suffixed, index, references: references.map((reference) => reference.table) }
}

interface ForeignKey {
  readonly columns: readonly string[]
  readonly table: string
  readonly targets: readonly string[]
  readonly actions: { readonly onUpdate?: string | undefined; readonly onDelete?: string | undefined }
}

function foreignKeyOf(node: Node): ForeignKey[] {
  if (!(is(node, 'ColumnDefinitionNode') || is(node, 'ForeignKeyConstraintNode')) || !node.references)
    return []
  const { references } = node
  const isColumn = is(node, 'ColumnDefinitionNode')
  const columns = columnNames(isColumn ? [node.column] : node.columns)
  const actions = isColumn ? references : node
  return [{ columns, table: tableName(references.table), targets: columnNames(references.columns), actions }]
}

function checkForeignKey(child: Table, parent: Table, { columns, targets, actions }: ForeignKey): void {
  const refuse = (advice: string): never => {
    const message = `the foreign key from ${child.name} to ${parent.name} cannot be enforced across shards; ${advice}`
    throw dalError('DAL_CONSTRAINT_UNSUPPORTED', message)
  }
  if (child.type === 'sharded' && columns.includes(child.key)) {
    const changesKey = actions.onDelete?.startsWith('set') || /^(?:set|cascade)/.test(actions.onUpdate ?? '')
    if (changesKey) refuse(`its action would change the shard key ${child.key}, so use restrict`)
  }
  if (parent.type === 'broadcast') return
  if (child.type === 'unsharded' && parent.type === 'unsharded' && child.source === parent.source) return
  if (child.type !== 'sharded' || parent.type !== 'sharded' || child.algorithm !== parent.algorithm)
    refuse(`make ${parent.name} a broadcast table, bind the tables with boundTo, or drop the constraint`)
  else if (targets[columns.indexOf(child.key)] !== parent.key)
    refuse(`let it map ${child.key} to ${parent.key}`)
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
  if (sharded)
    throw unsupported(
      `a view or table cannot be defined by a query on the sharded table ${sharded.name}; run the query from the application`,
    )
}

function checkShardedDefinition(node: Node, { name, key }: ShardedTable): void {
  const refuse = (problem: string, advice: string): never => {
    throw dalError(
      'DAL_CONSTRAINT_UNSUPPORTED',
      `${problem} would hold only within each shard of ${name}; ${advice}`,
    )
  }
  const columns = uniqueColumnsOf(node)
  if (columns && !columns.includes(key))
    refuse(
      `the uniqueness of (${columns.join(', ')})`,
      `use a constraint on (${[key, ...columns].join(', ')})`,
    )
  if (
    is(node, 'RawNode') &&
    /\b(?:unique|primary\s+key|references|exclude|auto_?increment|identity)\b/i.test(codeOf(node))
  )
    refuse('a constraint in raw SQL', 'declare it with the schema builder')
  if (is(node, 'ColumnDefinitionNode')) {
    const type = is(node.dataType, 'RawNode')
      ? codeOf(node.dataType)
      : (node.dataType as K.DataTypeNode).dataType
    if (node.autoIncrement || node.identity || node.generated?.identity || /serial/i.test(type))
      refuse(
        `the counter of ${node.column.column.name}`,
        'generate the values with the id option of the table',
      )
    if (node.generated && node.column.column.name === key) throw keyChange(name, key)
  }
  const changesColumn =
    is(node, 'DropColumnNode') ||
    is(node, 'RenameColumnNode') ||
    (is(node, 'AlterColumnNode') && node.dataType)
  const column = changesColumn ? (node as K.DropColumnNode).column : undefined
  const modified = node.kind === 'ModifyColumnNode' ? (node as K.ModifyColumnNode).column.column : undefined
  if ((column ?? modified)?.column.name === key) throw keyChange(name, key)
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

function keyChange(table: string, key: string): Error {
  const message = `${table}.${key} is the shard key and cannot be computed, renamed, retyped or dropped; copy the rows to a new table`
  return dalError('DAL_KEY_UPDATE', message)
}

function unsupported(message: string): Error {
  return dalError('DAL_UNSUPPORTED', message)
}
