// Expressions around aggregates, such as `round(avg(total), 2)`. The shards cannot evaluate them, because each has only a
// part of a group. The merge computes the inputs, and one source evaluates the expressions over them, so that types,
// rounding and errors are those of the engine.
import type * as K from 'kysely'
import { isAggregate, ownNodesOf } from './aggregates.ts'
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
} from './ast.ts'
import type { Flavor } from './catalog.ts'
import { bindsLooserThanAnd, codeOf, mayNameColumn, topLevelCodeOf } from './raw-sql.ts'
import type { RawValue } from './sort-keys.ts'

/** The place of an input in an expression. */
interface InputNode {
  readonly kind: 'InputNode'
  readonly index: number
}

/** What the merge planner decides while an expression is split. */
export interface Splitter {
  /** The replacement of an aggregate, or of an expression that has one value for each group. */
  input(node: Node): Node
  /** True if an expression without aggregates must be one input, because its columns cannot be inputs themselves. */
  isIndivisible(node: Node): boolean
  refuse(what: string): never
}

/** Expressions over inputs. */
export interface Formulas {
  readonly expressions: readonly Node[]
  /** The HAVING condition. */
  readonly condition: Node | undefined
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
 * The expression with inputs in place of all that reads a row. Kysely writes nested operations without parentheses, so a node
 * is an operand of its own only if it `isEnclosed` or has its own delimiters.
 */
export function overInputs(given: Node, splitter: Splitter, isEnclosed = true): Node {
  const node = unwrapRaw(given)
  if (isAggregate(node) || columnOf(node)) return splitter.input(node)
  const nodes = ownNodesOf(node)
  if (!nodes.some(readsRow)) return node
  if (is(node, 'RawNode') && (topLevelCodeOf(node) ?? ',').includes(',')) splitter.refuse('a list in raw SQL')
  const isLogical = is(node, 'AndNode') || is(node, 'OrNode')
  const isOperand = (isEnclosed && !isLogical) || hasDelimiters(node)
  if (isOperand && !nodes.some(isAggregate) && splitter.isIndivisible(node)) return splitter.input(node)
  if (readsRow(node)) splitter.refuse('a subquery, or a name in raw SQL outside an aggregate,')
  if (is(node, 'CastNode')) return { ...node, expression: overInputs(node.expression, splitter) } as Node
  const encloses = (child: Node): boolean => {
    if (!isLogical) return node.kind === 'WhenNode' || (hasDelimiters(node) && child.kind !== 'WhenNode')
    return isEnclosed && (is(child, 'OrNode') || !bindsLooserThanAnd(child, true))
  }
  return withChildren(node, (child) => overInputs(child, splitter, encloses(child)))
}

/** Selects, for each group that passes the condition, its index and then the value of each expression. */
export function evaluationOf(
  { expressions, condition }: Formulas,
  inputs: readonly InputColumn[],
  groups: number,
  flavor: Flavor,
): K.SelectQueryNode {
  const nameOf = (index: number): Node => raw([`column${index + 2}`])
  const typed = (node: Node): Node => {
    if ((node.kind as string) !== 'InputNode') return node
    const { index } = node as unknown as InputNode
    const { castType } = inputs[index]!
    // SQLite's unary plus takes the affinity away.
    return castType ? raw`cast(${nameOf(index)} as ${raw([castType])})` : raw`(+${nameOf(index)})`
  }
  const selected = [raw`column1`, ...expressions.map((expression) => transformed(expression, typed))]
  return {
    kind: 'SelectQueryNode',
    selections: selected.map((node, at) => selection(node, `fenbu_${at}`)),
    from: { kind: 'FromNode', froms: [tableOf(inputs, groups, flavor)] },
    ...(condition && { where: { kind: 'WhereNode', where: transformed(condition, typed) } }),
  }
}

/** A table with the index of each group in `column1`, and its inputs from `column2`. */
function tableOf(inputs: readonly InputColumn[], groups: number, flavor: Flavor): Node {
  const indexes = Array.from({ length: groups }, (_, at) => at)
  const named = (cells: readonly Node[]): Node[] =>
    cells.map((cell, at) => raw`${cell} as ${raw([`column${at + 1}`])}`)
  if (flavor === 'postgres') {
    // The planner would fold a single row of VALUES into the expressions, and evaluate them before the condition.
    const arrays = [indexes, ...inputs.map(({ values }) => values)].map((list) => raw`${value(list)}::text[]`)
    const names = arrays.map((_, at) => `column${at + 1}`)
    return raw`unnest(${joined(arrays, ', ')}) as fenbu_groups(${raw([names.join(', ')])})`
  }
  const rows = indexes.map((at) => [literal(at), ...inputs.map(({ values }) => cellOf(values[at]!, flavor))])
  if (groups === 0) {
    const nulls = [literal(null), ...inputs.map(() => literal(null))]
    return raw`(select ${joined(named(nulls), ', ')} limit 0) as fenbu_groups`
  }
  if (flavor === 'sqlite')
    return raw`(values ${joined(
      rows.map((cells) => raw`(${joined(cells, ', ')})`),
      ', ',
    )}) as fenbu_groups`
  const selects = rows.map((cells, at) => raw`select ${joined(at === 0 ? named(cells) : cells, ', ')}`)
  return raw`(${joined(selects, ' union all ')}) as fenbu_groups`
}

/** On SQLite, a `bigint` is an integer and a `number` a real. Its drivers differ in how they bind those. */
function cellOf(cell: RawValue, flavor: Flavor): Node {
  if (flavor !== 'sqlite') return value(cell)
  if (typeof cell === 'bigint') return literal(cell)
  return typeof cell === 'number' ? raw`+cast(${value(cell)} as real)` : value(cell)
}

function readsRow(node: Node): boolean {
  if (is(node, 'RawNode')) return mayNameColumn(codeOf(node))
  return /^(?:AggregateFunction|Column|Identifier|Reference|SelectAll|SelectQuery|Table)Node$/.test(node.kind)
}

function hasDelimiters(node: Node): boolean {
  if (is(node, 'FunctionNode')) return !/^(?:any|all|some)$/i.test(node.func)
  return node.kind === 'ParensNode' || node.kind === 'CastNode' || node.kind === 'CaseNode'
}
