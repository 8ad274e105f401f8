// A SELECT is shard-local if its result is the concatenation of its results on each shard. Such a SELECT can be a derived
// table of a statement that fans out, or feed an INSERT.
import type * as K from 'kysely'
import { hasAggregate, ownNodesOf, resultExpressionsOf, withAggregateNodes } from './aggregates.ts'
import {
  aliasOf,
  columnOf,
  identifier,
  is,
  itemsOf,
  type Node,
  nodesOf,
  tableName,
  transformed,
  withoutAlias,
} from './ast.ts'
import type { Catalog } from './catalog.ts'
import { keyOwner } from './conditions.ts'
import { mayAggregateOuterRows } from './outer-aggregates.ts'
import { codeOf, hasClause, unknownCallOf, volatileCallIn } from './raw-sql.ts'
import type { Scope } from './scopes.ts'

/** A construct that cannot be applied shard by shard, and the way around it. */
export interface Obstacle {
  readonly what: string
  readonly advice: string
}

/** The clause of a statement that would apply to each shard instead of the whole result, if it has one. */
export function globalClauseOf(root: Node): string | undefined {
  const query = root as K.SelectQueryNode
  if (query.explain) return 'EXPLAIN'
  if (query.with) return 'WITH'
  if (query.setOperations) return 'UNION, INTERSECT or EXCEPT'
  if (query.distinctOn) return 'DISTINCT ON'
  if (query.top ?? query.fetch) return 'TOP or FETCH'
  if (!is(root, 'SelectQueryNode') && (query.limit ?? query.orderBy)) return 'LIMIT or ORDER BY in a write'
  // Each shard would lock a page of its own rows.
  if (query.endModifiers && (query.limit ?? query.offset)) return 'a row lock with LIMIT or OFFSET'

  // Raw SQL can hold any of those clauses.
  const modifiers: readonly Node[] = [...(query.frontModifiers ?? []), ...(query.endModifiers ?? [])]
  if (modifiers.some((modifier) => !(modifier as K.SelectModifierNode).modifier)) return 'a raw modifier'
  const nodes = nodesOf(root, (node) => node === root || node.kind !== 'SelectQueryNode')
  if (nodes.some((node) => is(node, 'RawNode') && hasClause(node))) return 'a clause or comment in raw SQL'
  if (carriesVariable(nodes)) return 'a variable that passes a value from row to row'
  return undefined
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
      return {
        what: `the function ${call}, which may be an aggregate,`,
        advice: 'write aggregates with eb.fn.sum() and the like, or apply the function in the application',
      }

    const over = is(node, 'AggregateFunctionNode') ? node.over : undefined
    if (over && !over.partitionBy?.items.some(({ partitionBy }) => isKey(partitionBy, scope)))
      return { what: 'a window function', advice: windowAdviceFor(scope) }

    if (mayAggregateOuterRows(node, scope.node as K.SelectQueryNode, catalog))
      return {
        what: 'an aggregate in a subquery whose columns may be those of the outer query',
        advice: "qualify them with the subquery's own table, or move the aggregate into the outer query",
      }
  }
  return undefined
}

/** Names a key that `isKey` accepts. Neither a left-joined table nor a derived table has one. */
function windowAdviceFor({ relations }: Scope): string {
  for (const [alias, { occurrence }] of relations)
    if (occurrence && !occurrence.isNullable)
      return `partition it by the shard key, ${alias}.${occurrence.table.key}`
  return 'move it into the SELECT that reads the sharded table, and partition it by the shard key there'
}

/** True if the select list begins with a fragment such as sql`distinct a`. */
export function hasRawDistinct({ selections = [] }: K.SelectQueryNode): boolean {
  const [first] = selections
  if (!first) return false
  const nodes = nodesOf(withoutAlias(first.selection), (node) => is(node, 'RawNode'))
  return nodes.some((node) => is(node, 'RawNode') && /^\s*distinct(?:row)?\b/i.test(codeOf(node)))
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
    (expression) => obstacleIn(expression, scope, catalog)?.what,
  )
  return globalClauseOf(select) ?? obstacles.find(Boolean)
}

/** True for the key of a table of this scope that every row has, so that rows with equal values are in one shard. */
function isKey(node: Node, scope: Scope): boolean {
  const owner = keyOwner(node, scope)
  if (!owner || owner.isNullable || !scope.occurrences.includes(owner)) return false
  if (columnOf(node)?.table !== undefined) return true

  // In `select a as user_id … group by user_id`, engines differ in whether the name means the alias or the key.
  const hidesKey = ({ selection }: K.SelectionNode): boolean =>
    aliasOf(selection)?.toLowerCase() === owner.table.key.toLowerCase() &&
    keyOwner(withoutAlias(selection), scope) !== owner
  return !(scope.node as K.SelectQueryNode).selections?.some(hidesKey)
}

/**
 * The SELECT with its common table expressions as derived tables. Undefined unless each is a deterministic SELECT that is
 * used once.
 */
export function withoutCtes({ with: ctes, ...rest }: K.SelectQueryNode): K.SelectQueryNode | undefined {
  if (!ctes || ctes.recursive) return undefined
  let select: Node = rest

  // An expression can use only those before it, so the last is replaced first.
  for (const { name: declared, expression } of ctes.expressions.toReversed()) {
    if (!is(expression, 'SelectQueryNode') || declared.columns || volatileCallIn(expression, 'read'))
      return undefined

    // A nested WITH could hide the name, and a row lock would extend to a derived table.
    const nodes = nodesOf(select)
    if (nodes.some((node) => is(node, 'SelectQueryNode') && (node.with ?? node.endModifiers)))
      return undefined

    // The only mention of the name must be an item of a FROM or a JOIN.
    const name = tableName(declared.table)
    const [use, ...others] = nodes.filter((node) => mayName(node, name))
    if (!is(use, 'TableNode') || others.length > 0 || use.table.schema || tableName(use) !== name)
      return undefined
    const item = nodes.flatMap(itemsOf).find((each) => withoutAlias(each) === use)
    if (!item) return undefined

    const alias = is(item, 'AliasNode') ? item.alias : identifier(name)
    const derived: K.AliasNode = { kind: 'AliasNode', node: expression, alias }
    select = transformed(select, (node) => (node === item ? derived : node))
  }
  return select as K.SelectQueryNode
}

/** True if a node is the table of that name in any case, or raw SQL that has the name as whole words. */
function mayName(node: Node, table: string): boolean {
  const name = table.toLowerCase()
  if (is(node, 'TableNode')) return tableName(node).toLowerCase() === name
  if (!is(node, 'RawNode')) return false

  const ids = node.parameters.flatMap((each) => (is(each, 'IdentifierNode') ? each.name : []))
  const words = (text: string): string => ` ${text.toLowerCase().replace(/[^\p{L}\p{N}_]+/gu, ' ')} `
  return words([codeOf(node), ...ids].join(' ')).includes(words(name))
}
