// A SELECT is shard-local if its result is the concatenation of its results on each shard. Such a SELECT can be a derived
// table of a statement that fans out, or feed an INSERT.
import type * as K from 'kysely'
import {
  aggregatesOuterRows,
  hasAggregate,
  ownNodesOf,
  rawAggregatesOuterRows,
  resultExpressionsOf,
  withAggregateNodes,
} from './aggregates.ts'
import {
  aliasOf,
  columnOf,
  identifier,
  is,
  type Node,
  nodesOf,
  tableName,
  transformed,
  withoutAlias,
} from './ast.ts'
import type { Catalog } from './catalog.ts'
import { keyOwner } from './conditions.ts'
import { codeOf, hasClause, unknownCallOf, volatileCallIn } from './raw-sql.ts'
import type { Scope } from './scopes.ts'

/** A construct that cannot be applied shard by shard, and the way around it. */
export type Obstacle = readonly [what: string, advice: string]

/** The clause of a statement that would apply to each shard instead of the whole result, if it has one. */
export function globalClauseOf(root: Node): string | undefined {
  const query = root as K.SelectQueryNode
  const isSelect = is(root, 'SelectQueryNode')
  const modifiers: readonly Node[] = [...(query.frontModifiers ?? []), ...(query.endModifiers ?? [])]
  const fragments = nodesOf(root, (node) => node === root || node.kind !== 'SelectQueryNode')
  const clause =
    (query.explain && 'EXPLAIN') ||
    (query.with && 'WITH') ||
    (query.setOperations && 'UNION, INTERSECT or EXCEPT') ||
    (query.distinctOn && 'DISTINCT ON') ||
    ((query.top ?? query.fetch) && 'TOP or FETCH') ||
    (!isSelect && (query.limit ?? query.orderBy) && 'LIMIT or ORDER BY in a write') ||
    (query.endModifiers && (query.limit ?? query.offset) && 'a row lock with LIMIT or OFFSET') ||
    (modifiers.some((modifier) => !(modifier as K.SelectModifierNode).modifier) && 'a raw modifier') ||
    (fragments.some((node) => is(node, 'RawNode') && hasClause(node)) && 'a clause or comment in raw SQL') ||
    (carriesVariable(fragments) && 'a variable that passes a value from row to row')
  return clause || undefined
}

/** True if MySQL's `@name` is both assigned and read, as in the numbering `@n := @n + 1`. */
function carriesVariable(nodes: readonly Node[]): boolean {
  const code = nodes.map((node) => (is(node, 'RawNode') ? codeOf(node) : '')).join(' ')
  return [...code.matchAll(/@\w+(?=\s*:=)/g)].some(([name]) =>
    new RegExp(`${name}\\b(?!\\s*:=)`, 'i').test(code),
  )
}

/** The first part of an expression, other than an aggregate, that may read rows of several shards. */
export function obstacleIn(expression: Node, scope: Scope, catalog: Catalog): Obstacle | undefined {
  for (const node of ownNodesOf(expression)) {
    const call = unknownCallOf(node)
    if (call)
      return [
        `the function ${call}, which may be an aggregate,`,
        'write aggregates with eb.fn.sum() and the like, or apply the function in the application',
      ]
    const over = is(node, 'AggregateFunctionNode') ? node.over : undefined
    if (over && !over.partitionBy?.items.some(({ partitionBy }) => isKey(partitionBy, scope)))
      return ['a window function', 'partition it by the shard key']
    const isOuterAggregate = is(node, 'SelectQueryNode')
      ? aggregatesOuterRows(node, scope, catalog)
      : is(node, 'RawNode') && rawAggregatesOuterRows(node, scope)
    if (isOuterAggregate)
      return ['an aggregate of outer columns in a subquery', 'move it out of the subquery']
  }
  return undefined
}

export function hasRawDistinct({ selections }: K.SelectQueryNode): boolean {
  const fragments =
    selections?.[0] && nodesOf(withoutAlias(selections[0].selection), (node) => is(node, 'RawNode'))
  return (
    fragments?.some((node) => is(node, 'RawNode') && /^\s*distinct(?:row)?\b/i.test(codeOf(node))) ?? false
  )
}

export function isDistinct({ frontModifiers }: K.SelectQueryNode): boolean {
  return frontModifiers?.some(({ modifier }) => modifier === 'Distinct') ?? false
}

export function isAggregated(select: K.SelectQueryNode): boolean {
  return Boolean(select.groupBy ?? select.having) || resultExpressionsOf(select).some(hasAggregate)
}

export function hasRightJoin({ joins = [] }: K.SelectQueryNode): boolean {
  return joins.some(({ joinType }) => joinType === 'RightJoin' || joinType === 'FullJoin')
}

/**
 * The construct that keeps the SELECT of a scope from being shard-local, given that its tables are joined on their keys.
 * LIMIT, OFFSET and ORDER BY are left to the caller.
 */
export function nonLocalPartOf(scope: Scope, catalog: Catalog): string | undefined {
  const select = withAggregateNodes(scope.node as K.SelectQueryNode)
  const groups = (select.groupBy?.items ?? []).map(({ groupBy }) => groupBy)
  const selected = (select.selections ?? []).map(({ selection }) => withoutAlias(selection))
  const hasRollup = groups
    .flatMap(ownNodesOf)
    .some((node) => is(node, 'RawNode') && /rollup/i.test(codeOf(node)))
  if (hasRightJoin(select)) return 'a right or full join'
  if (hasRollup || hasRawDistinct(select)) return 'DISTINCT or ROLLUP in raw SQL'
  if (isAggregated(select) && !groups.some((node) => isKey(node, scope)))
    return 'grouping without the shard key'
  if (isDistinct(select) && !selected.some((node) => isKey(node, scope)))
    return 'DISTINCT without the shard key'
  const obstacles = resultExpressionsOf(select).map(
    (expression) => obstacleIn(expression, scope, catalog)?.[0],
  )
  return globalClauseOf(select) ?? obstacles.find(Boolean)
}

/** True for the key of a table of this scope that every row has, so that rows with equal values are in one shard. */
function isKey(node: Node, scope: Scope): boolean {
  const owner = keyOwner(node, scope)
  if (!owner || owner.isNullable || !scope.occurrences.includes(owner)) return false
  const { table, column } = columnOf(node)!
  // Engines differ in whether an alias hides a column.
  const hides = ({ selection }: K.SelectionNode): boolean =>
    aliasOf(selection)?.toLowerCase() === column.toLowerCase() &&
    keyOwner(withoutAlias(selection), scope) !== owner
  return table !== undefined || !(scope.node as K.SelectQueryNode).selections?.some(hides)
}

/**
 * The SELECT with its common table expressions as derived tables. Undefined unless each is a deterministic SELECT that is
 * used once.
 */
export function withoutCtes({ with: ctes, ...rest }: K.SelectQueryNode): K.SelectQueryNode | undefined {
  if (!ctes || ctes.recursive) return undefined
  let select: Node = rest
  // An expression can use only those before it.
  for (const { name: declared, expression } of ctes.expressions.toReversed()) {
    const name = tableName(declared.table)
    const nodes = nodesOf(select)
    const [use, ...others] = nodes.filter((node) => mayName(node, name))
    const item = nodes.flatMap(itemsOf).find((each) => withoutAlias(each) === use)
    const isPlain = is(expression, 'SelectQueryNode') && !declared.columns && !volatileCallIn(expression)
    // A row lock would extend to a derived table.
    const hasClauses = nodes.some((node) => is(node, 'SelectQueryNode') && (node.with ?? node.endModifiers))
    if (!isPlain || !item || others.length > 0 || hasClauses) return undefined
    if (!is(use, 'TableNode') || use.table.schema || tableName(use) !== name) return undefined
    const alias = is(item, 'AliasNode') ? item.alias : identifier(name)
    const derived: K.AliasNode = { kind: 'AliasNode', node: expression, alias }
    select = transformed(select, (node) => (node === item ? derived : node))
  }
  return select as K.SelectQueryNode
}

function mayName(node: Node, table: string): boolean {
  const name = table.toLowerCase()
  if (is(node, 'TableNode')) return tableName(node).toLowerCase() === name
  if (!is(node, 'RawNode')) return false
  const ids = node.parameters.flatMap((each) => (is(each, 'IdentifierNode') ? each.name : []))
  const words = (text: string): string => ` ${text.toLowerCase().replace(/[^\p{L}\p{N}_]+/gu, ' ')} `
  return words([codeOf(node), ...ids].join(' ')).includes(words(name))
}

function itemsOf(node: Node): readonly Node[] {
  if (node.kind === 'FromNode') return (node as K.FromNode).froms
  return node.kind === 'JoinNode' ? [(node as K.JoinNode).table] : []
}
