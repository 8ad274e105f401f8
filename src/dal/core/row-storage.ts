// The copies of a broadcast table have the same rows, but store them in different places, orders and transactions.
// These checks find the parts of a write that depend on that.
import { columnOf, is, type Node, nodesOf, operatorOf } from './ast.ts'
import type { ColumnInfo } from './catalog.ts'
import type { EngineRules } from './engine-rules.ts'
import { codeOf } from './raw-sql.ts'

/** `name in (select name from` and `name = (select name from` in raw SQL. */
const RAW_SELF_MATCH = /\b(\w+)(?:\s+in|\s*=)\s*\(\s*select\s+\1\s+from\b/gi

/** The first system column that decides what a write stores. `ctid in (select ctid …)` stays within one copy, and is allowed. */
export function systemColumnIn(
  write: Node,
  columns: readonly ColumnInfo[],
  rules: EngineRules,
): string | undefined {
  // The row id is then an ordinary column, which is the same in all copies.
  if (rules.usesIntegerKeyAsRowId && columns.some(({ countsFor }) => countsFor)) return undefined

  // A declared column hides the system column of its name.
  const system = rules.systemColumns.filter(
    (name) => !columns.some((column) => column.name.toLowerCase() === name),
  )
  if (system.length === 0) return undefined

  const nodes = storingNodesOf(write)
  const matched = new Set(nodes.flatMap(selfMatchOf))
  const namesOf = (node: Node): string[] =>
    is(node, 'RawNode')
      ? codeOf(node).replace(RAW_SELF_MATCH, '').split(/\W+/)
      : [columnOf(node)?.column ?? '']
  return nodes
    .flatMap((node) => (matched.has(node) ? [] : namesOf(node)))
    .find((name) => system.includes(name.toLowerCase()))
}

/** True if a subquery has a limit or offset but no order. `exists` and `where … limit 1`, the usual lookup, are allowed. */
export function hasUnorderedLimit(write: Node): boolean {
  const nodes = storingNodesOf(write)
  const tested = nodes.flatMap((node) =>
    is(node, 'UnaryOperationNode') && operatorOf(node)?.endsWith('exists') ? [node.operand] : [],
  )
  return nodes.some((node) => {
    if (!is(node, 'SelectQueryNode') || !node.from || node.orderBy || tested.includes(node)) return false
    const limit = node.limit?.limit
    const isLookup = node.where && is(limit, 'ValueNode') && Number(limit.value) === 1
    return Boolean(node.offset ?? node.fetch ?? (limit && !isLookup))
  })
}

/** The nodes of a write outside its `returning`, which changes no row. */
function storingNodesOf(write: Node): Node[] {
  return nodesOf(write, ({ kind }) => kind !== 'ReturningNode')
}

/** The nodes of both columns in `column in (select column …)`. */
function selfMatchOf(node: Node): Node[] {
  if (!is(node, 'BinaryOperationNode') || !is(node.rightOperand, 'SelectQueryNode')) return []
  const selected = node.rightOperand.selections?.[0]?.selection
  const isMatch =
    selected &&
    ['in', 'not in', '='].includes(operatorOf(node) ?? '') &&
    columnOf(selected) &&
    columnOf(selected)?.column === columnOf(node.leftOperand)?.column
  return isMatch ? [...nodesOf(node.leftOperand), ...nodesOf(selected)] : []
}
