// A shard cannot apply HAVING, because it has only a part of each group. The merge evaluates a simple condition itself, such as
// `count(*) > 1`. Any other becomes part of the computation, which costs a round trip to a source.
import type * as K from 'kysely'
import { columnOf, constantOf, is, type Node, operatorOf } from '../ast.ts'
import { bindsLooserThanAnd } from '../raw-sql.ts'
import type { Having } from './merge-plan.ts'
import type { MergedSelect } from './merged-select.ts'
import { resolveNames } from './names.ts'
import type { TermPlanner } from './terms.ts'

const COMPARISONS = ['=', '!=', '<>', '<', '<=', '>', '>=']

/** The condition that the merge evaluates. Undefined without HAVING, and if the condition was added to the computation. */
export function planHaving(select: MergedSelect, terms: TermPlanner): Having | undefined {
  const { having } = select.root
  if (!having) return undefined
  if (isSimple(select, terms, having.having)) return simpleHaving(select, terms, having.having)

  terms.computation.setCondition(having.having, select.label('HAVING', having))
  return undefined
}

/**
 * True for a condition that only compares aggregates and groups with numbers or NULL, and whose tree has the structure of its
 * SQL. Kysely adds no parentheses, so the engine would regroup an OR below an AND, and an AND or OR below a NOT.
 */
function isSimple(select: MergedSelect, terms: TermPlanner, condition: Node): boolean {
  const check = (node: Node, mayBeOr: boolean): boolean => {
    if (is(node, 'ParensNode')) return check(node.node, true)
    if (is(node, 'OrNode')) return mayBeOr && check(node.left, true) && check(node.right, true)
    if (is(node, 'AndNode')) return check(node.left, false) && check(node.right, false)
    if (is(node, 'UnaryOperationNode'))
      return operatorOf(node) === 'not' && !is(node.operand, 'AndNode') && check(node.operand, false)
    if (!is(node, 'BinaryOperationNode') || bindsLooserThanAnd(node, true) || !testsConstant(node))
      return false

    const { leftOperand } = node
    const tested = columnOf(leftOperand) ? resolveNames(select, leftOperand, 'HAVING') : leftOperand
    return !terms.needsComputation(tested)
  }
  return check(condition, true)
}

/** True for `is null`, `is not null`, and a comparison with a finite number. */
function testsConstant(node: K.BinaryOperationNode): boolean {
  const operator = operatorOf(node) ?? ''
  const constant = constantOf(node.rightOperand)
  if (constant === null) return operator === 'is' || operator === 'is not'

  const isNumber = typeof constant === 'bigint' || Number.isFinite(constant)
  return isNumber && COMPARISONS.includes(operator)
}

/** Translates a condition for which `isSimple` holds. */
function simpleHaving(select: MergedSelect, terms: TermPlanner, node: Node): Having {
  const translate = (child: Node): Having => simpleHaving(select, terms, child)
  if (is(node, 'ParensNode')) return translate(node.node)
  if (is(node, 'AndNode')) return { type: 'and', left: translate(node.left), right: translate(node.right) }
  if (is(node, 'OrNode')) return { type: 'or', left: translate(node.left), right: translate(node.right) }
  if (is(node, 'UnaryOperationNode')) return { type: 'not', operand: translate(node.operand) }

  const test = node as K.BinaryOperationNode
  const operator = operatorOf(test) ?? ''
  const tested = resolveNames(select, test.leftOperand, 'HAVING')
  const term = terms.termOf(tested, select.label('HAVING', test.leftOperand))
  if (operator === 'is') return { type: 'null', term }
  if (operator === 'is not') return { type: 'not', operand: { type: 'null', term } }
  return { type: 'compare', term, operator, constant: constantOf(test.rightOperand) as number | bigint }
}
