import type * as K from 'kysely'

/** A node of Kysely's operation tree. */
export type Node = K.OperationNode

interface NodeKinds {
  AggregateFunctionNode: K.AggregateFunctionNode
  AliasNode: K.AliasNode
  AlterColumnNode: K.AlterColumnNode
  AlterTableNode: K.AlterTableNode
  AddIndexNode: K.AddIndexNode
  AndNode: K.AndNode
  BinaryOperationNode: K.BinaryOperationNode
  CastNode: K.CastNode
  CheckConstraintNode: K.CheckConstraintNode
  ColumnDefinitionNode: K.ColumnDefinitionNode
  ColumnNode: K.ColumnNode
  ColumnUpdateNode: K.ColumnUpdateNode
  CreateIndexNode: K.CreateIndexNode
  CreateTableNode: K.CreateTableNode
  DataTypeNode: K.DataTypeNode
  DeleteQueryNode: K.DeleteQueryNode
  DropColumnNode: K.DropColumnNode
  DropConstraintNode: K.DropConstraintNode
  DropIndexNode: K.DropIndexNode
  DropTableNode: K.DropTableNode
  ForeignKeyConstraintNode: K.ForeignKeyConstraintNode
  FunctionNode: K.FunctionNode
  IdentifierNode: K.IdentifierNode
  InsertQueryNode: K.InsertQueryNode
  ListNode: K.ListNode
  MergeQueryNode: K.MergeQueryNode
  OperatorNode: K.OperatorNode
  OrNode: K.OrNode
  ParensNode: K.ParensNode
  PrimaryKeyConstraintNode: K.PrimaryKeyConstraintNode
  PrimitiveValueListNode: K.PrimitiveValueListNode
  RawNode: K.RawNode
  ReferenceNode: K.ReferenceNode
  RenameColumnNode: K.RenameColumnNode
  RenameConstraintNode: K.RenameConstraintNode
  SelectQueryNode: K.SelectQueryNode
  TableNode: K.TableNode
  UnaryOperationNode: K.UnaryOperationNode
  UniqueConstraintNode: K.UniqueConstraintNode
  UpdateQueryNode: K.UpdateQueryNode
  ValueListNode: K.ValueListNode
  ValueNode: K.ValueNode
  ValuesNode: K.ValuesNode
}

export function is<Kind extends keyof NodeKinds>(
  node: Node | undefined,
  kind: Kind,
): node is NodeKinds[Kind] {
  return node?.kind === kind
}

/** Visits the direct children of a node of any kind, so kinds that a later Kysely adds are covered too. */
export function eachChild(node: Node, visit: (child: Node) => void): void {
  switch (node.kind) {
    // The first two hold the user's values, which may look like nodes.
    case 'ValueNode':
    case 'PrimitiveValueListNode':
    case 'ReferenceNode':
    case 'ColumnNode':
    case 'OperatorNode':
    case 'TableNode':
      return
  }
  for (const key in node) {
    const member: unknown = node[key as keyof Node]
    if (typeof member !== 'object' || member === null) continue
    if (!Array.isArray(member)) visit(member as Node)
    else for (const child of member) if (typeof child === 'object') visit(child)
  }
}

/** The nodes of a tree in pre-order. Children of a node for which `descend` is false are left out. */
export function nodesOf(root: Node, descend: (node: Node) => boolean = () => true): Node[] {
  const nodes: Node[] = []
  const visit = (node: Node): void => {
    nodes.push(node)
    if (descend(node)) eachChild(node, visit)
  }
  visit(root)
  return nodes
}

/** A tree in which `replace` has been applied to each node, children first. */
export function transformed(node: Node, replace: (node: Node) => Node): Node {
  return replace(withChildren(node, (child) => transformed(child, replace)))
}

/** The node with `replace` applied to its direct children: a copy, unless they all stay. */
export function withChildren(node: Node, replace: (child: Node) => Node): Node {
  let replaced: Map<unknown, Node> | undefined
  eachChild(node, (child) => {
    const replacement = replace(child)
    if (replacement !== child) replaced = (replaced ?? new Map()).set(child, replacement)
  })
  if (!replaced) return node
  const copyOf = (member: unknown): unknown =>
    Array.isArray(member) ? member.map(copyOf) : (replaced!.get(member) ?? member)
  return Object.fromEntries(Object.entries(node).map(([key, each]) => [key, copyOf(each)])) as unknown as Node
}

export function isWrite(node: Node): boolean {
  const { kind } = node
  return (
    kind === 'InsertQueryNode' ||
    kind === 'UpdateQueryNode' ||
    kind === 'DeleteQueryNode' ||
    kind === 'MergeQueryNode'
  )
}

export function isDdl(node: Node): boolean {
  return node.kind !== 'SelectQueryNode' && node.kind !== 'RawNode' && !isWrite(node)
}

/** After `withSchema`, a table in `json_agg` or `for update of` holds a bare identifier. */
export function tableName({ table }: K.TableNode): string {
  return (table.identifier ?? (table as unknown as K.IdentifierNode)).name
}

export interface ColumnRef {
  readonly table: string | undefined
  readonly column: string
}

/** The column that a node refers to; undefined for any other expression. */
export function columnOf(node: Node): ColumnRef | undefined {
  if (is(node, 'ColumnNode')) return { table: undefined, column: node.column.name }
  if (is(node, 'ReferenceNode') && is(node.column, 'ColumnNode'))
    return { table: node.table && tableName(node.table), column: node.column.column.name }
  const inner = unwrapRaw(node)
  return inner === node ? undefined : columnOf(inner)
}

/** `sql.ref()`, `sql.lit()` and `sql.val()` wrap their node in a fragment without text. */
export function unwrapRaw(node: Node): Node {
  const isWrapper =
    is(node, 'RawNode') && node.parameters.length === 1 && node.sqlFragments.every((text) => text === '')
  return isWrapper ? unwrapRaw(node.parameters[0]!) : node
}

/** The value of a parameter or of `sql.lit()`; undefined for any other expression. */
export function constantOf(node: Node): unknown {
  const inner = unwrapRaw(node)
  return is(inner, 'ValueNode') ? inner.value : undefined
}

/** Like `constantOf`, and also the number in a fragment such as sql`0`. */
export function literalOf(node: Node): unknown {
  const inner = unwrapRaw(node)
  if (!is(inner, 'RawNode')) return constantOf(inner)
  const text = inner.sqlFragments.join('?')
  return text === '' || Number.isNaN(Number(text)) ? undefined : Number(text)
}

export function operatorOf({ operator }: K.BinaryOperationNode | K.UnaryOperationNode): string | undefined {
  return is(operator, 'OperatorNode') ? operator.operator : undefined
}

export function aliasOf(node: Node): string | undefined {
  return is(node, 'AliasNode') && is(node.alias, 'IdentifierNode') ? node.alias.name : undefined
}

export function withoutAlias(node: Node): Node {
  return is(node, 'AliasNode') ? node.node : node
}

/** The tables and derived tables of a FROM or JOIN node, with their aliases. Empty for any other node. */
export function itemsOf(node: Node): readonly Node[] {
  if (node.kind === 'FromNode') return (node as K.FromNode).froms
  return node.kind === 'JoinNode' ? [(node as K.JoinNode).table] : []
}

/** The entries of one row of `values`, each as a node. */
export function rowNodes(row: K.ValuesItemNode): readonly Node[] {
  return row.kind === 'ValueListNode' ? row.values : row.values.map(value)
}

/** A template tag that builds SQL text around nodes. */
export function raw(fragments: readonly string[], ...parameters: readonly Node[]): K.RawNode {
  return { kind: 'RawNode', sqlFragments: [...fragments], parameters }
}

export function joined(nodes: readonly Node[], separator: string): K.RawNode {
  return raw(['', ...nodes.slice(1).map(() => separator), ''], ...nodes)
}

export function value(value: unknown): K.ValueNode {
  return { kind: 'ValueNode', value }
}

export function literal(value: unknown): K.ValueNode {
  return { kind: 'ValueNode', value, immediate: true }
}

export function identifier(name: string): K.IdentifierNode {
  return { kind: 'IdentifierNode', name }
}

export function column(name: string): K.ColumnNode {
  return { kind: 'ColumnNode', column: identifier(name) }
}

export function selection(node: Node, alias: string): K.SelectionNode {
  return { kind: 'SelectionNode', selection: { kind: 'AliasNode', node, alias: identifier(alias) } }
}
