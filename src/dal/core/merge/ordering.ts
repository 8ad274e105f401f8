// ORDER BY, LIMIT and OFFSET of a merge.
import type * as K from 'kysely'
import { hasAggregate, isAggregate } from '../aggregates.ts'
import { column, constantOf, is, type Node, raw, unwrapRaw, withoutAlias } from '../ast.ts'
import type { Catalog } from '../catalog.ts'
import { codeOf, namedColumnOf } from '../raw-sql.ts'
import type { Scope } from '../scopes.ts'
import type { TermOf } from './computation-planner.ts'
import type { GroupKeys } from './group-keys.ts'
import type { MergePlan, OrderKey, TableColumn } from './merge-plan.ts'
import { isStar, type MergedSelect, outputName, selectionsOf } from './merged-select.ts'
import { resolveNames } from './names.ts'

/** The keys by which the merge sorts. `termOf` selects an expression, and tells how its merged value is found. */
export function planOrder(
  select: MergedSelect,
  keys: GroupKeys,
  termOf: TermOf,
): Pick<MergePlan, 'order' | 'enums'> {
  const { rules } = select
  const order: OrderKey[] = []
  const enums: TableColumn[] = []

  for (const { orderBy, direction, nulls, collation } of select.root.orderBy?.items ?? []) {
    const isDescending = directionOf(select, direction) === 'desc'
    const nullsFirst = nulls ? nulls === 'first' : isDescending === rules.sortsNullAsLargest
    const label = select.label('ORDER BY', orderBy)
    let sorted = resolveNames(select, orderBy, 'ORDER BY')

    // The helper column of an aggregate reports the collation of its argument, not one that is applied to its result.
    if (collation && keys.expressions.length > 0 && hasAggregate(sorted))
      select.refuse(`COLLATE in ${label}`, 'put it inside the aggregate')
    // MySQL picks `min(e)` by its text. Whether it then sorts by the text or by the number depends on its query plan.
    if (rules.sortsEnumsByNumber && isExtremeOfEnum(select, sorted))
      select.refuse(`min or max of an enum or a set in ${label}`, 'cast its argument to char')

    const declared = rules.sortsEnumsByNumber ? select.declaredColumnOf(sorted) : undefined
    if (collation) sorted = raw`(${sorted}) ${collation}`
    else if (declared?.column.kind === 'enum') {
      // The shards must return the number, because the text does not show the order.
      enums.push(declared)
      sorted = raw`${sorted} + 0`
    }

    order.push({ term: termOf(sorted, label), isDescending, nullsFirst })
  }
  return { order, enums }
}

/** The rows that the merge skips and takes. */
export function planPage(select: MergedSelect): Pick<MergePlan, 'offset' | 'limit'> {
  const { offset, limit } = select.root
  return {
    offset: (offset && rowCountOf(select, offset.offset)) ?? 0,
    limit: limit && rowCountOf(select, limit.limit),
  }
}

/** Undefined if the clause has no effect. */
function rowCountOf(select: MergedSelect, node: Node): number | undefined {
  const given = constantOf(node)
  if (given === null && select.rules.acceptsNullAsLimit) return undefined
  // Fifteen digits are always a safe integer.
  if (/^\d{1,15}$/.test(String(given))) return Number(given)
  return select.refuse('this LIMIT or OFFSET', 'pass a whole number from 0')
}

function directionOf(select: MergedSelect, direction: Node | undefined): 'asc' | 'desc' {
  const text = is(direction, 'RawNode') ? codeOf(direction).trim().toLowerCase() : 'asc'
  if (text === 'asc' || text === 'desc') return text
  return select.refuse(`the sort direction "${text}"`, 'use the asc(), desc() and nullsLast() modifiers')
}

function isExtremeOfEnum({ scope, catalog }: MergedSelect, expression: Node): boolean {
  const node = unwrapRaw(expression)
  if (!isAggregate(node) || !/^(?:min|max)$/i.test(node.func)) return false
  const [argument] = node.aggregated
  return argument !== undefined && isEnumColumn(argument, scope, catalog)
}

/** True for a column of MySQL's type ENUM or SET, also if a derived table passes it on. */
function isEnumColumn(node: Node, scope: Scope, catalog: Catalog): boolean {
  const reference = namedColumnOf(node)
  if (!reference) return false

  return [...scope.relations].some(([alias, { name = '', derived }]) => {
    if (reference.table !== undefined && reference.table !== alias) return false
    if (derived) return selectsEnumAs(reference.column, derived, catalog)
    const type = catalog.get(name)?.get(reference.column)?.type ?? ''
    return /^(?:enum|set)\(/.test(type)
  })
}

function selectsEnumAs(name: string, derived: Scope, catalog: Catalog): boolean {
  return selectionsOf(derived.node as K.SelectQueryNode).some((selected) => {
    if (isStar(selected)) return isEnumColumn(column(name), derived, catalog)
    return outputName(selected) === name && isEnumColumn(withoutAlias(selected), derived, catalog)
  })
}
