// SQL assigns an aggregate in a subquery to the outer query if all its columns come from there. The outer query then has one
// row, but every shard would return one. The tables of a raw subquery are not known, so only a qualified column is surely its own.
import type * as K from 'kysely'
import { isAggregate } from './aggregates.ts'
import {
  aliasOf,
  type ColumnRef,
  columnOf,
  is,
  itemsOf,
  type Node,
  nodesOf,
  raw,
  tableName,
  withoutAlias,
} from './ast.ts'
import type { Catalog } from './catalog.ts'
import { codeOf, endOfParentheses, namesIn, outlineOf } from './raw-sql.ts'
import { rulesOf } from './rules-by-engine.ts'

/** The start of a call of an aggregate that one of the engines has built in. */
const AGGREGATE =
  /\b(?:count|sum|total|avg|min|max|every|any_value|median|mode|corr|(?:covar|regr|var)_\w+|variance|std\w*|percentile\w*|(?:dense_|percent_)?rank|cume_dist|\w+agg(?:_\w+)?|group_concat|jsonb?_group_\w+|(?:bit|bool)_(?:and|x?or)|st_collect)["`]?\s*\(/gi
/** The start of a clause after such a call, whose columns count as arguments. */
const FURTHER_ARGUMENTS = /^\s*(?:filter|within\s+group)\s*\(/i
const SYSTEM_COLUMNS = new Set([...rulesOf('postgres').systemColumns, ...rulesOf('sqlite').systemColumns])

/** True if a subquery in an expression of `outer`, of the builder or in raw SQL, may aggregate the rows of `outer`. */
export function mayAggregateOuterRows(node: Node, outer: K.SelectQueryNode, catalog: Catalog): boolean {
  if (!is(node, 'SelectQueryNode') && !(is(node, 'RawNode') && /\bselect\b/i.test(codeOf(node)))) return false
  const outerItems = tablesOf(outer)

  const mayBeOuter = ({ table, column }: ColumnRef): boolean =>
    outerItems.some((item) => {
      if (table !== undefined) return isNamed(item, table)
      // The name of a table stands for its whole row.
      const isImplicit = isNamed(item, column) || SYSTEM_COLUMNS.has(column.toLowerCase())
      return isImplicit || hasColumn(item, column, catalog) !== false
    })

  /** `enclosing` are the tables of the builder's subqueries between `subquery` and the outer query. */
  const search = (subquery: Node, enclosing: readonly Node[]): boolean => {
    const items = is(subquery, 'SelectQueryNode') ? [...enclosing, ...tablesOf(subquery)] : enclosing
    const isInner = (name: ColumnRef): boolean =>
      items.some((item) =>
        name.table === undefined ? hasColumn(item, name.column, catalog) : isNamed(item, name.table),
      )

    // As in the `json_agg(agg)` of Kysely's helpers. A known column of that name would take precedence.
    const isOwnRow = (name: string): boolean =>
      derivedTablesOf(subquery).includes(name) && !outerItems.some((item) => hasColumn(item, name, catalog))

    const isOuterCall = (argument: string): boolean => {
      if (isOwnRow(argument.slice(0, -1))) return false
      const names = namesIn(raw([argument]))
      // Any other table belongs to a raw subquery, which may also be one within the argument.
      const hasRawTable = names.some((name) => name.table !== undefined && !mayBeOuter(name))
      const isOwn = names.some(isInner) || (hasRawTable && !/\bselect\b/i.test(argument))
      return !isOwn && names.some(mayBeOuter)
    }

    // Its own subqueries are searched with their tables, but their columns count for an aggregate around them.
    const own = nodesOf(subquery, (each) => each === subquery || !is(each, 'SelectQueryNode')).slice(1)
    const nested = own.filter((each) => is(each, 'SelectQueryNode'))
    const codeIn = (part: Node): string =>
      outlineOf(part, (select) => `(select ${outlineOf(select).replace(AGGREGATE, '(')})`)

    // A call of the builder's `fn.agg` is an aggregate, whatever its name.
    const declared = own.filter(isAggregate).map((call) => codeIn({ ...call, func: '' } as Node))
    const calls = [...argumentsOfAggregates(codeIn(subquery)), ...declared]
    return calls.some(isOuterCall) || nested.some((each) => search(each, items))
  }
  return search(node, [])
}

/** The aliases that a fragment gives to the expressions from which it selects. */
function derivedTablesOf(node: Node): string[] {
  if (!is(node, 'RawNode')) return []
  return [...codeOf(node).matchAll(/\bfrom\s+\?\s+as\s+(\w+)/gi)].map(([, alias]) => alias!)
}

function argumentsOfAggregates(code: string): string[] {
  return [...code.matchAll(AGGREGATE)].map((call) => {
    const start = call.index + call[0].length
    return code.slice(start, endOfCall(code, start))
  })
}

function endOfCall(code: string, start: number): number {
  const end = endOfParentheses(code, start)
  const [further] = FURTHER_ARGUMENTS.exec(code.slice(end)) ?? []
  return further === undefined ? end : endOfCall(code, end + further.length)
}

/** The items of FROM and of the joins, with their aliases. */
function tablesOf({ from, joins = [] }: K.SelectQueryNode): Node[] {
  return [...(from ? [from] : []), ...joins].flatMap(itemsOf)
}

function isNamed(item: Node, name: string): boolean {
  const own = aliasOf(item) ?? (is(item, 'TableNode') ? tableName(item) : undefined)
  return own?.toLowerCase() === name.toLowerCase()
}

/** Undefined if the columns are not known, as those of raw SQL or of a table that is not configured. */
function hasColumn(item: Node, column: string, catalog: Catalog): boolean | undefined {
  const isSame = (name: string): boolean => name.toLowerCase() === column.toLowerCase()
  const node = withoutAlias(item)
  if (is(node, 'TableNode')) {
    const columns = catalog.get(tableName(node))
    return columns && [...columns.keys()].some(isSame)
  }
  if (!is(node, 'SelectQueryNode')) return undefined

  const answers = (node.selections ?? []).flatMap(({ selection }) => {
    const name = aliasOf(selection) ?? columnOf(selection)?.column
    if (name !== undefined) return isSame(name)
    if (is(selection, 'RawNode')) return [undefined]

    const { table } = selection as K.ReferenceNode
    const starred = tablesOf(node).filter((each) => !table || isNamed(each, tableName(table)))
    return starred.map((each) => hasColumn(each, column, catalog))
  })
  if (answers.includes(true)) return true
  return answers.includes(undefined) ? undefined : false
}
