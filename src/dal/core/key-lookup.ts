import type { Shard } from './algorithms.ts'
import { is, type Node, operatorOf } from './ast.ts'
import type { Catalog, Flavor } from './catalog.ts'
import { keyOwner } from './conditions.ts'
import { comparedKey } from './keys.ts'
import type { ShardedTable } from './layout.ts'
import { bindsLooserThanAnd } from './raw-sql.ts'
import { rulesOf } from './rules-by-engine.ts'
import type { Analysis } from './scopes.ts'

/** A SELECT of one table with `key = parameter`. Every statement with the same SQL text is routed by that parameter alone. */
export interface KeyLookup {
  readonly table: ShardedTable
  readonly parameter: number
}

/** Undefined for any other statement, and if another parameter has the same value as the key. */
export function keyLookupOf(analysis: Analysis, parameters: readonly unknown[]): KeyLookup | undefined {
  const { root, scopes, tables, occurrences } = analysis
  const [occurrence] = occurrences
  const isSimple = scopes.length === 1 && tables.length === 1 && occurrences.length === 1
  if (!occurrence || !isSimple || !is(root, 'SelectQueryNode') || !root.where || root.joins) return undefined
  if (bindsLooserThanAnd(root.where.where, true)) return undefined

  for (const node of conjunctsOf(root.where.where)) {
    if (!is(node, 'BinaryOperationNode') || operatorOf(node) !== '=') continue
    const { leftOperand, rightOperand } = node
    if (
      !keyOwner(leftOperand, analysis.rootScope) ||
      !is(rightOperand, 'ValueNode') ||
      rightOperand.immediate
    )
      continue

    // The tree does not number its parameters, so the key is found by its value.
    const parameter = parameters.indexOf(rightOperand.value)
    if (parameter >= 0 && parameter === parameters.lastIndexOf(rightOperand.value))
      return { table: occurrence.table, parameter }
  }
  return undefined
}

/** True for an UPDATE or DELETE whose WHERE requires `key = value`, so that all its rows move together in a rebalance. */
export function writesOneKey({ root, rootScope, targetOccurrence }: Analysis): boolean {
  const where = is(root, 'UpdateQueryNode') || is(root, 'DeleteQueryNode') ? root.where?.where : undefined
  if (!where || bindsLooserThanAnd(where, true)) return false

  return conjunctsOf(where).some(
    (node) =>
      is(node, 'BinaryOperationNode') &&
      operatorOf(node) === '=' &&
      is(node.rightOperand, 'ValueNode') &&
      keyOwner(node.leftOperand, rootScope) === targetOccurrence,
  )
}

function conjunctsOf(node: Node): Node[] {
  if (is(node, 'ParensNode')) return bindsLooserThanAnd(node.node, true) ? [] : conjunctsOf(node.node)
  return is(node, 'AndNode') ? [...conjunctsOf(node.left), ...conjunctsOf(node.right)] : [node]
}

/** Undefined if these parameters need the full planner. */
export function shardOfLookup(
  { table, parameter }: KeyLookup,
  parameters: readonly unknown[],
  catalog: Catalog,
  flavor: Flavor,
): Shard | undefined {
  const column = catalog.get(table.name)?.get(table.key)
  if (!column || !table.algorithm.keyKinds.includes(column.kind)) return undefined
  const key = comparedKey(parameters[parameter], column, rulesOf(flavor))
  return key === undefined ? undefined : table.algorithm.shardOf(key)
}
