// MySQL and MariaDB compute a quotient with more digits than they return: `select 1 / 3, 1 / 3 * 3` gives 0.3333 and 1.0000.
// The merge sees only the returned digits, so it must not calculate further with a quotient. The planner uses these functions
// to find such cases if the rules of the engine have `keepsHiddenDigitsOfQuotients`.
import type * as K from 'kysely'
import { ownNodesOf } from '../aggregates.ts'
import { is, literalOf, type Node, nodesOf, unwrapRaw } from '../ast.ts'
import { codeOf } from '../raw-sql.ts'

export function isDivision(node: Node): boolean {
  if (is(node, 'RawNode')) return codeOf(node).includes('/')
  return is(node, 'OperatorNode') && node.operator === '/'
}

/** True if a derived table selects a division. MariaDB merges such a table into the statement, with the hidden digits. */
export function hasDerivedQuotient({ from, joins = [] }: K.SelectQueryNode): boolean {
  const tables = [...(from?.froms ?? []), ...joins.map(({ table }) => table)]
  const selections = tables.flatMap((table) => nodesOf(table)).filter(({ kind }) => kind === 'SelectionNode')
  return selections.some((selection) => nodesOf(selection).some(isDivision))
}

/** True if `expression` directly rounds its part `operand` to at most 4 decimals, so that the hidden digits have no effect. */
export function isRoundedIn(expression: Node, operand: Node): boolean {
  return ownNodesOf(expression).flatMap(roundedOperandsOf).includes(operand)
}

/** The `x` of `cast(x as decimal(p, n))`, `round(x)` and `round(x, n)`, where `n` is at most 4. */
function roundedOperandsOf(node: Node): Node[] {
  if (is(node, 'CastNode')) {
    const { dataType } = node.dataType as K.DataTypeNode
    return /^decimal\(\d+, *[0-4]\)$/.test(dataType) ? [unwrapRaw(node.expression)] : []
  }

  if (is(node, 'FunctionNode') && node.func.toLowerCase() === 'round') {
    const [operand, decimals] = node.arguments
    const hasFewDecimals = !decimals || /^[0-4]$/.test(String(literalOf(decimals)))
    return operand && hasFewDecimals ? [unwrapRaw(operand)] : []
  }

  if (!is(node, 'RawNode')) return []
  const isRounded = (_: Node, at: number): boolean => {
    const [before = '', after = ''] = node.sqlFragments.slice(at)
    return /\bround\s*\(\s*$/i.test(before) && /^\s*(?:,\s*[0-4]\s*)?\)/.test(after)
  }
  return node.parameters.filter(isRounded).map(unwrapRaw)
}
