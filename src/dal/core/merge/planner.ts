// Rewrites a SELECT so that the results of several shards can be merged into that of one database. Start reading here:
//
//   merged-select.ts        the statement, its columns, and the refusal
//   names.ts                aliases and positions in GROUP BY, ORDER BY and HAVING
//   hidden-columns.ts       the additional columns that the shards return
//   group-keys.ts           the expressions that have one value in a group
//   terms.ts                aggregates
//   computation-planner.ts  expressions around aggregates
//   having.ts, ordering.ts  HAVING; ORDER BY, LIMIT and OFFSET
import type * as K from 'kysely'
import { hasAggregate, ownNodesOf, resultExpressionsOf } from '../aggregates.ts'
import { aliasOf, is, type Node, raw, selection, withoutAlias } from '../ast.ts'
import type { Catalog } from '../catalog.ts'
import type { EngineRules } from '../engine-rules.ts'
import type { Scope } from '../scopes.ts'
import { hasRawDistinct, isDistinct } from '../shard-local.ts'
import { GroupKeys } from './group-keys.ts'
import { planHaving } from './having.ts'
import { HiddenColumns } from './hidden-columns.ts'
import type { MergePlan, Term } from './merge-plan.ts'
import { isStar, MergedSelect, starredTablesOf } from './merged-select.ts'
import { resolveNames } from './names.ts'
import { planOrder, planPage } from './ordering.ts'
import { TermPlanner } from './terms.ts'

/** The part of a plan that depends on whether the merge combines rows. */
type RowPlan = Omit<MergePlan, 'offset' | 'limit' | 'starred'>

/** Plans the merge for the SELECT of the root scope, or fails with `DAL_MERGE_UNSUPPORTED`. */
export function planMerge(scope: Scope, catalog: Catalog, rules: EngineRules): MergePlan {
  const select = new MergedSelect(scope, catalog, rules)
  const { root } = select

  const expressions = resultExpressionsOf(root)
  for (const expression of expressions) select.checkExpression(expression)
  if (hasRawDistinct(root)) select.refuse('DISTINCT in raw SQL', 'use distinct()')
  const groupBy = (root.groupBy?.items ?? []).map((item) => resolveNames(select, item.groupBy, 'GROUP BY'))
  checkCombinations(select, expressions)

  // DISTINCT is a grouping by all selected columns.
  const keys = new GroupKeys(select, isDistinct(root) ? select.selections.map(withoutAlias) : groupBy)
  const page = planPage(select)

  // With the shard key in GROUP BY, each shard returns whole groups, which the merge treats like any other rows.
  const combinesRows = isDistinct(root) || (select.isAggregated && !keys.includesShardKey())
  const rows = combinesRows ? planGroups(select, keys) : planRows(select, keys)
  return { ...rows, ...page, starred: starredTablesOf(scope) }
}

/** Refuses clauses that can each be merged, but not together. */
function checkCombinations(select: MergedSelect, expressions: readonly Node[]): void {
  const { root, isAggregated } = select

  // MySQL applies such a HAVING to each row, and PostgreSQL to one group of all rows.
  if (root.having && !root.groupBy && !expressions.some(hasAggregate))
    select.refuse('HAVING without GROUP BY or an aggregate', 'move the condition to WHERE')

  // Each of these needs a second pass over the merged groups.
  if (isDistinct(root) && isAggregated)
    select.refuse('DISTINCT together with aggregates', 'leave out DISTINCT')
  if ((isDistinct(root) || isAggregated) && expressions.some(hasWindow))
    select.refuse('a window function beside DISTINCT or aggregates', 'move one of them to a derived table')
}

/** Each row of a shard is a row of the result, so the merge only needs the sort keys. */
function planRows(select: MergedSelect, keys: GroupKeys): RowPlan {
  const hidden = new HiddenColumns(select)
  const ordering = planOrder(select, keys, (node, label) => ({
    type: 'value',
    operand: hidden.addCompared(node, label),
  }))

  const { limit: _limit, offset: _offset, ...unpaged } = select.root
  return {
    node: hidden.appendedTo(unpaged),
    hidden: hidden.count,
    grouping: undefined,
    ...ordering,
    unrounded: new Map(),
  }
}

/** Each shard returns a part of each group. The merge combines the parts, and only then filters and sorts. */
function planGroups(select: MergedSelect, keys: GroupKeys): RowPlan {
  if (select.selections.some(isStar))
    select.refuse('selectAll() with DISTINCT or aggregates', 'list the columns')
  const hidden = new HiddenColumns(select)
  const terms = new TermPlanner(select, keys, hidden)

  const clause = select.isAggregated ? 'GROUP BY' : 'DISTINCT'
  const keyOperands = keys.expressions.map((key) => hidden.addCompared(key, select.label(clause, key)))

  const outputs = select.selections.map((selected) => {
    const expression = withoutAlias(selected)
    const label = select.label('SELECT', selected)
    if (hasAggregate(expression)) return terms.termOf(expression, label)
    // The merge takes this column from any row of the group.
    keys.checkGrouped(expression, label)
    return undefined
  })
  const ordering = planOrder(select, keys, (node, label) => terms.termOf(node, label))
  const having = planHaving(select, terms)

  return {
    node: hidden.appendedTo(partialGroupsOf(select.root, outputs, terms.distinctArguments)),
    hidden: hidden.count,
    grouping: { keys: keyOperands, outputs, having, computation: terms.computation.result() },
    ...ordering,
    unrounded: terms.unrounded,
  }
}

/** The statement that selects a shard's part of each group. It lacks the clauses that need whole groups. */
function partialGroupsOf(
  root: K.SelectQueryNode,
  outputs: readonly (Term | undefined)[],
  distinctArguments: readonly Node[],
): K.SelectQueryNode {
  const { having: _having, orderBy: _orderBy, limit: _limit, offset: _offset, ...rest } = root

  // On a part of a group, an expression could fail where it does not on the whole, as by a division by zero. So the shards
  // select NULL in its place. Such a column always has an alias, or it would have been refused as `isStar`.
  const selections = (root.selections ?? []).map((each, at) =>
    outputs[at]?.type === 'computed' ? selection(raw`null`, aliasOf(each.selection)!) : each,
  )

  const items = [...(root.groupBy?.items ?? [])]
  for (const groupBy of distinctArguments) items.push({ kind: 'GroupByItemNode', groupBy })
  if (items.length === 0) return { ...rest, selections }
  return { ...rest, selections, groupBy: { kind: 'GroupByNode', items } }
}

function hasWindow(expression: Node): boolean {
  return ownNodesOf(expression).some((node) => is(node, 'AggregateFunctionNode') && node.over)
}
