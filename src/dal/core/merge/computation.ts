// Expressions around aggregates, such as `round(avg(total), 2)`. The shards cannot evaluate them, because each has only a
// part of a group. The merge computes the inputs, and one source evaluates the expressions over them, so that types,
// rounding and errors are those of the engine.
import type * as K from 'kysely'
import { isAggregate, ownNodesOf } from '../aggregates.ts'
import {
  columnOf,
  is,
  joined,
  literal,
  type Node,
  raw,
  selection,
  transformed,
  unwrapRaw,
  value,
  withChildren,
} from '../ast.ts'
import type { Flavor } from '../catalog.ts'
import type { EngineRules } from '../engine-rules.ts'
import { bindsLooserThanAnd, codeOf, mayBeList, mayNameColumn } from '../raw-sql.ts'
import { rulesOf } from '../rules-by-engine.ts'
import type { Computation } from './merge-plan.ts'
import type { RawValue } from './raw-values.ts'

/** The place of an input in an expression. */
interface InputNode {
  readonly kind: 'InputNode'
  readonly index: number
}

/** The decisions that the planner makes while an expression is split. */
export interface Splitter {
  /** The replacement of an aggregate, or of an expression that has one value for each group. */
  input(node: Node): Node
  /** True if an expression without aggregates must be one input, because its columns cannot be inputs themselves. */
  isIndivisible(node: Node): boolean
  refuse(what: string): never
}

/** The values of one input, for each group. */
export interface InputColumn {
  /** The target of the CAST that restores the type. On SQLite, each value has its own, and this gives the affinity. */
  readonly castType: string | undefined
  readonly values: readonly RawValue[]
}

export function inputNode(index: number): Node {
  return { kind: 'InputNode', index } satisfies InputNode as unknown as Node
}

/**
 * The expression with inputs in place of all that reads a row.
 *
 * Kysely writes nested operations without parentheses: the tree `(a + b) * c` becomes the SQL `a + b * c`, in which `a + b` is no
 * operand. So a node can become an input only if it has delimiters of its own, or if its parent delimits it (`isEnclosed`).
 */
export function overInputs(given: Node, splitter: Splitter, isEnclosed = true): Node {
  const node = unwrapRaw(given)
  if (isAggregate(node) || columnOf(node)) return splitter.input(node)

  // The source evaluates a constant expression as it is.
  const nodes = ownNodesOf(node)
  if (!nodes.some(readsRow)) return node
  if (is(node, 'RawNode') && mayBeList(node)) splitter.refuse('a list in raw SQL')

  const isOperand = (isEnclosed && !isLogical(node)) || hasDelimiters(node)
  if (isOperand && !nodes.some(isAggregate) && splitter.isIndivisible(node)) return splitter.input(node)
  if (readsRow(node)) splitter.refuse('a subquery, or a name in raw SQL outside an aggregate,')

  // The type of a cast may be raw SQL, whose words are no columns.
  if (is(node, 'CastNode')) return { ...node, expression: overInputs(node.expression, splitter) } as Node
  return withChildren(node, (child) => overInputs(child, splitter, encloses(node, child, isEnclosed)))
}

/** True if the SQL of `child` is one whole operand within the SQL of `parent`. */
function encloses(parent: Node, child: Node, isParentEnclosed: boolean): boolean {
  if (isLogical(parent)) return isParentEnclosed && (is(child, 'OrNode') || !bindsLooserThanAnd(child, true))
  if (parent.kind === 'WhenNode') return true
  // `when … then …` is a part of a CASE, and no expression.
  return hasDelimiters(parent) && child.kind !== 'WhenNode'
}

function isLogical(node: Node): boolean {
  return is(node, 'AndNode') || is(node, 'OrNode')
}

function hasDelimiters(node: Node): boolean {
  // `any(…)` belongs to the comparison before it, and has no value of its own.
  if (is(node, 'FunctionNode')) return !/^(?:any|all|some)$/i.test(node.func)
  return node.kind === 'ParensNode' || node.kind === 'CastNode' || node.kind === 'CaseNode'
}

function readsRow(node: Node): boolean {
  if (is(node, 'RawNode')) return mayNameColumn(codeOf(node))
  return /^(?:AggregateFunction|Column|Identifier|Reference|SelectAll|SelectQuery|Table)Node$/.test(node.kind)
}

/** Selects, for each group that passes the condition, its index and then the value of each expression. */
export function evaluationOf(
  { expressions, condition }: Computation,
  inputs: readonly InputColumn[],
  groups: number,
  flavor: Flavor,
): K.SelectQueryNode {
  const withInputColumns = (formula: Node): Node =>
    transformed(formula, (node) => {
      if ((node.kind as string) !== 'InputNode') return node
      const { index } = node as unknown as InputNode
      const name = raw([columnName(index + 1)])
      const castType = inputs[index]?.castType
      // Only an input of SQLite has no type. The unary plus takes the affinity of the column away.
      return castType ? raw`cast(${name} as ${raw([castType])})` : raw`(+${name})`
    })

  const selected = [raw([columnName(0)]), ...expressions.map(withInputColumns)]
  return {
    kind: 'SelectQueryNode',
    selections: selected.map((node, at) => selection(node, `fenbu_${at}`)),
    from: { kind: 'FromNode', froms: [tableOf(inputs, groups, rulesOf(flavor))] },
    ...(condition && { where: { kind: 'WhereNode', where: withInputColumns(condition) } }),
  }
}

/** The name that SQLite gives to a column of VALUES. The tables for the other engines use the same names. */
function columnName(index: number): string {
  return `column${index + 1}`
}

/** A table with a row for each group, which has the index of the group and then its inputs. */
function tableOf(inputs: readonly InputColumn[], groups: number, rules: EngineRules): Node {
  const indexes = Array.from({ length: groups }, (_, at) => at)

  // PostgreSQL would fold a single row of VALUES into the expressions, and evaluate them before the condition.
  if (rules.tableOfRows === 'unnest') {
    const columns = [indexes, ...inputs.map(({ values }) => values)]
    const arrays = columns.map((values) => raw`${value(values)}::text[]`)
    const names = columns.map((_, at) => columnName(at))
    return raw`unnest(${joined(arrays, ', ')}) as fenbu_groups(${raw([names.join(', ')])})`
  }

  // Neither VALUES nor a UNION can be empty.
  if (groups === 0) {
    const nulls = [literal(null), ...inputs.map(() => literal(null))]
    return raw`(select ${joined(withNames(nulls), ', ')} limit 0) as fenbu_groups`
  }

  const rows = indexes.map((at) => [
    literal(at),
    ...inputs.map(({ values }) => cellOf(values[at] as RawValue, rules)),
  ])
  if (rules.tableOfRows === 'values') {
    const tuples = rows.map((cells) => raw`(${joined(cells, ', ')})`)
    return raw`(values ${joined(tuples, ', ')}) as fenbu_groups`
  }
  const selects = rows.map((cells, at) => raw`select ${joined(at === 0 ? withNames(cells) : cells, ', ')}`)
  return raw`(${joined(selects, ' union all ')}) as fenbu_groups`
}

function withNames(cells: readonly Node[]): Node[] {
  return cells.map((cell, at) => raw`${cell} as ${raw([columnName(at)])}`)
}

/** On SQLite, a `bigint` is an integer and a `number` a real. Its drivers differ in how they bind those. */
function cellOf(cell: RawValue, { hasDynamicTypes }: EngineRules): Node {
  if (!hasDynamicTypes) return value(cell)
  if (typeof cell === 'bigint') return literal(cell)
  return typeof cell === 'number' ? raw`+cast(${value(cell)} as real)` : value(cell)
}
