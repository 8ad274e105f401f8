// Finds the parts of an expression that read several rows: aggregates and window functions.
import type * as K from 'kysely'
import { mapSql } from '../../platform/base/index.ts'
import { is, type Node, nodesOf, raw, withChildren } from './ast.ts'

const MERGEABLE = /^(?:count|sum|avg|min|max)$/i
/** The start of a call of such an aggregate, with its name and its DISTINCT. */
const CALL = /(?<![\p{L}\p{N}_.@])(count|sum|avg|min|max)\s*\((\s*distinct\b)?/iu
/** Stands for a parameter in the text of a fragment. */
const PARAMETER = '\0'

export function isAggregate(node: Node): node is K.AggregateFunctionNode {
  return is(node, 'AggregateFunctionNode') && !node.over
}

export function hasAggregate(expression: Node): boolean {
  return ownNodesOf(expression).some(isAggregate)
}

/** The nodes of an expression, without those inside its subqueries. */
export function ownNodesOf(expression: Node): Node[] {
  return nodesOf(expression, (node) => node.kind !== 'SelectQueryNode')
}

/** The expressions of a SELECT that may hold its aggregates. */
export function resultExpressionsOf({ selections = [], orderBy, having }: K.SelectQueryNode): Node[] {
  return [...selections.map((each) => each.selection), ...(orderBy?.items ?? []), ...(having ? [having] : [])]
}

/** The SELECT with aggregate nodes for sql`sum(…)`, `eb.fn('sum', …)` and the like. It compiles to equivalent SQL. */
export function withAggregateNodes(select: K.SelectQueryNode): K.SelectQueryNode {
  const { selections, orderBy, having } = select
  return {
    ...select,
    // A column without an alias would get its name from the changed text.
    ...(selections && {
      selections: selections.map((each) => (is(each.selection, 'AliasNode') ? recognised(each) : each)),
    }),
    ...(orderBy && { orderBy: recognised(orderBy) }),
    ...(having && { having: recognised(having) }),
  } as K.SelectQueryNode
}

/** The tree with aggregate nodes in place of calls, outside its subqueries. */
function recognised(given: Node): Node {
  const isSubquery = is(given, 'RawNode') && given.sqlFragments.some((text) => /\bselect\b/i.test(text))
  if (isSubquery || is(given, 'SelectQueryNode')) return given

  const node = withChildren(given, recognised)
  if (is(node, 'FunctionNode') && MERGEABLE.test(node.func)) {
    const [argument, ...others] = node.arguments
    if (argument && others.length === 0) return aggregateOf(node.func, argument, false)
  }
  return is(node, 'RawNode') && node.sqlFragments.some((text) => CALL.test(text)) ? split(node) : node
}

/**
 * Splits a fragment such as sql`sum(a) + 1` into aggregate nodes and the text around them. It stays as it is unless each call in
 * it surely is an aggregate of one argument.
 */
function split(node: K.RawNode): Node {
  if (node.sqlFragments.some((fragment) => fragment.includes(PARAMETER))) return node
  const text = node.sqlFragments.join(PARAMETER)
  const code = withQuotesMasked(text)
  if (code === undefined) return node

  // The parameters are handed out in their order, to the parts of the text that have their places.
  const remaining = [...node.parameters]
  const takeParametersOf = (part: string): Node[] => remaining.splice(0, part.split(PARAMETER).length - 1)

  // `outside` is the text up to `at`, with a parameter in place of each call.
  const parameters: Node[] = []
  let outside = ''
  let at = 0
  for (let call = CALL.exec(code); call; call = CALL.exec(code.slice(at))) {
    const [opening, func = '', distinct] = call
    const start = at + call.index + opening.length
    const end = endOfArgument(code, start)
    // `sum(all a)` and `max(a order by b)` have more than an expression.
    if (end === undefined || /^\s*all\b|\bby\b/i.test(code.slice(start, end))) return node

    const before = text.slice(at, at + call.index)
    parameters.push(...takeParametersOf(before))
    const argumentText = text.slice(start, end).trim()
    const argument = raw(argumentText.split(PARAMETER), ...takeParametersOf(argumentText))
    parameters.push(aggregateOf(func, argument, Boolean(distinct)))
    outside += before + PARAMETER
    at = end + 1
  }
  outside += text.slice(at)

  const [first] = parameters
  if (first && outside.trim() === PARAMETER) return first
  return raw(outside.split(PARAMETER), ...parameters, ...remaining)
}

/**
 * The text with underscores in place of its strings and quoted identifiers, and so with the same positions. Undefined if it has
 * a comment, or if engines may disagree on where a string ends, as they do with a backslash, `#` or `$`.
 */
function withQuotesMasked(text: string): string | undefined {
  const code = mapSql(text, 'common', (span, kind) => {
    const isQuoted = kind === 'string' || kind === 'identifier'
    const isCertain = !span.includes(PARAMETER) && (span.startsWith('`') || !span.includes('\\'))
    return isQuoted && isCertain ? '_'.repeat(span.length) : span
  })
  return /['"`\\#$]|--|\/\*/.test(code) ? undefined : code
}

/** The index of the parenthesis that closes a call; undefined if the call has several arguments. */
function endOfArgument(code: string, start: number): number | undefined {
  for (let at = start, depth = 0; at < code.length; at++) {
    if (code[at] === '(') depth++
    else if (code[at] === ')' && depth-- === 0) return at
    else if (code[at] === ',' && depth === 0) return undefined
  }
  return undefined
}

function aggregateOf(func: string, argument: Node, distinct: boolean): K.AggregateFunctionNode {
  return { kind: 'AggregateFunctionNode', func: func.toLowerCase(), aggregated: [argument], distinct }
}
