import type * as K from 'kysely'
import {
  aliasOf,
  column,
  columnOf,
  is,
  type Node,
  nodesOf,
  operatorOf,
  raw,
  selection,
  tableName,
  unwrapRaw,
  withoutAlias,
} from './ast.ts'
import type { Catalog, ColumnInfo, Flavor } from './catalog.ts'
import { keyOwner } from './conditions.ts'
import { dalError } from './errors.ts'
import { bindsLooserThanAnd, codeOf, topLevelCodeOf, unknownCallOf } from './raw-sql.ts'
import type { Analysis, Scope } from './scopes.ts'
import type { Operand } from './sort-keys.ts'

/** A value of a merged row, computed from hidden columns. */
export type Term =
  /** `value` is the same in all rows of a group. */
  | { readonly type: 'value' | 'min' | 'max' | 'sum' | 'count'; readonly operand: Operand }
  | { readonly type: 'avg'; readonly operand: Operand; readonly sum: number; readonly count: number }
  | { readonly type: 'count-distinct'; readonly operand: Operand; readonly argument: Operand }
  /** `coalesce(aggregate, constant)`: if the aggregate is NULL, every shard has returned the constant as `operand`. */
  | { readonly type: 'coalesce'; readonly operand: Operand; readonly aggregate: Term }

export type Having =
  | { readonly type: 'and' | 'or'; readonly left: Having; readonly right: Having }
  | { readonly type: 'not'; readonly operand: Having }
  | { readonly type: 'null'; readonly term: Term }
  | {
      readonly type: 'compare'
      readonly term: Term
      readonly operator: string
      readonly constant: number | bigint
    }

export interface OrderKey {
  readonly term: Term
  readonly isDescending: boolean
  readonly nullsFirst: boolean
}

export interface Grouping {
  /** Empty for aggregates without GROUP BY, which give exactly one row. */
  readonly keys: readonly Operand[]
  /** For each selected column its aggregate; undefined if any row of the group has its value. */
  readonly outputs: readonly (Term | undefined)[]
  readonly having: Having | undefined
}

export interface MergePlan {
  /** The statement for each shard, without LIMIT and OFFSET. Its last `hidden` columns are not part of the result. */
  readonly node: K.SelectQueryNode
  readonly hidden: number
  /** Undefined if each row of a shard is a row of the result. */
  readonly grouping: Grouping | undefined
  readonly order: readonly OrderKey[]
  readonly offset: number
  readonly limit: number | undefined
  /** The sharded tables of which `*` selects all columns. */
  readonly starred: readonly string[]
}

export function hiddenName(index: number): string {
  return `fenbu_${index}`
}

/** Rewrites a SELECT so that the results of several shards can be merged into that of one database. */
export function planMerge(
  root: K.SelectQueryNode,
  analysis: Analysis,
  context: { readonly catalog: Catalog; readonly flavor: Flavor },
): MergePlan {
  return new MergePlanner(root, analysis.scopes[0]!, context.catalog, context.flavor).plan()
}

const COMPARISONS = ['=', '!=', '<>', '<', '<=', '>', '>=']
const COUNT_ALL: K.AggregateFunctionNode = {
  kind: 'AggregateFunctionNode',
  func: 'count',
  aggregated: [raw`*`],
}

class MergePlanner {
  readonly #root: K.SelectQueryNode
  readonly #scope: Scope
  readonly #catalog: Catalog
  readonly #flavor: Flavor
  readonly #selections: readonly Node[]
  readonly #hidden: K.SelectionNode[] = []
  /** The GROUP BY expressions, or with DISTINCT the selected ones. */
  #keys: readonly Node[] = []
  /** The arguments of `count(distinct …)`, by which the shards group in addition. */
  readonly #distinctArguments: Node[] = []
  #isAggregated = false

  constructor(root: K.SelectQueryNode, scope: Scope, catalog: Catalog, flavor: Flavor) {
    this.#root = root
    this.#scope = scope
    this.#catalog = catalog
    this.#flavor = flavor
    this.#selections = (root.selections ?? []).map((each) => each.selection)
  }

  plan(): MergePlan {
    const { limit, offset, ...root } = this.#root
    const expressions: readonly Node[] = [
      ...this.#selections,
      ...(root.orderBy?.items ?? []),
      root.having ?? raw``,
    ]
    for (const expression of expressions) this.#checkExpression(expression)
    const first = withoutAlias(this.#selections[0] ?? raw``)
    const fragments = nodesOf(first, (node) => is(node, 'RawNode'))
    if (fragments.some((node) => is(node, 'RawNode') && /^\s*distinct\b/i.test(codeOf(node))))
      this.#refuse('DISTINCT in raw SQL', 'use distinct()')
    this.#keys = (root.groupBy?.items ?? []).map(({ groupBy }) => this.#resolve(groupBy, 'GROUP BY'))
    this.#isAggregated = Boolean(root.groupBy ?? root.having) || expressions.some(hasAggregate)
    const isDistinct = root.frontModifiers?.some(({ modifier }) => modifier === 'Distinct')
    if (isDistinct && this.#isAggregated)
      this.#refuse('DISTINCT together with aggregates', 'leave out DISTINCT')
    if (isDistinct) this.#keys = this.#selections.map(withoutAlias)
    const isGroupLocal = this.#keys.some((key) => keyOwner(key, this.#scope)?.isNullable === false)
    const page = {
      offset: this.#count(offset?.offset) ?? 0,
      limit: this.#count(limit?.limit),
      starred: this.#starred(),
    }
    if (isDistinct || (this.#isAggregated && !isGroupLocal)) return { ...this.#planGroups(root), ...page }
    const order = this.#order((node, label) => ({ type: 'value', operand: this.#operand(node, label) }))
    return { ...this.#withHidden(root), grouping: undefined, order, ...page }
  }

  #planGroups({
    orderBy: _,
    having,
    ...root
  }: K.SelectQueryNode): Omit<MergePlan, 'offset' | 'limit' | 'starred'> {
    if (this.#selections.some(isStar))
      this.#refuse('selectAll() with DISTINCT or aggregates', 'list the columns')
    const clause = this.#isAggregated ? 'GROUP BY' : 'DISTINCT'
    const keys = this.#keys.map((key) => this.#operand(key, this.#label(clause, key)))
    const outputs = this.#selections.map((selected) => {
      const node = withoutAlias(selected)
      if (hasAggregate(node)) return this.#term(node, this.#label('SELECT', selected))
      return void this.#checkGrouped(node, this.#label('SELECT', selected))
    })
    const order = this.#order((node, label) => this.#term(node, label))
    if (having && !is(having.having, 'OrNode') && bindsLooserThanAnd(having.having, true))
      this.#refuse('raw SQL in HAVING', 'use the query builder')
    const condition = having && this.#having(having.having)
    const items = [...(root.groupBy?.items ?? [])]
    for (const groupBy of this.#distinctArguments) items.push({ kind: 'GroupByItemNode', groupBy })
    const node: K.SelectQueryNode =
      items.length > 0 ? { ...root, groupBy: { kind: 'GroupByNode', items } } : root
    return { ...this.#withHidden(node), grouping: { keys, outputs, having: condition }, order }
  }

  #starred(): string[] {
    const { occurrences, relations } = this.#scope
    const stars = this.#selections.filter((each) => isStar(each) && !is(each, 'RawNode')) as K.ReferenceNode[]
    return occurrences
      .map(({ table }) => table.name)
      .filter((name) => stars.some(({ table }) => !table || relations.get(tableName(table))?.name === name))
  }

  #withHidden(node: K.SelectQueryNode): Pick<MergePlan, 'node' | 'hidden'> {
    return {
      node: { ...node, selections: [...(node.selections ?? []), ...this.#hidden] },
      hidden: this.#hidden.length,
    }
  }

  #order(termOf: (node: Node, label: string) => Term): OrderKey[] {
    return (this.#root.orderBy?.items ?? []).map(({ orderBy, direction, nulls, collation }) => {
      const text = is(direction, 'RawNode') ? codeOf(direction).trim().toLowerCase() : 'asc'
      if (text !== 'asc' && text !== 'desc')
        this.#refuse(`the sort direction "${text}"`, 'use the asc(), desc() and nullsLast() modifiers')
      const isDescending = text === 'desc'
      const resolved = this.#resolve(orderBy, 'ORDER BY')
      const label = this.#label('ORDER BY', orderBy)
      if (collation && this.#keys.length > 0 && hasAggregate(resolved))
        this.#refuse(`COLLATE in ${label}`, 'put it inside the aggregate')
      const term = termOf(collation ? collated(resolved, collation) : resolved, label)
      // NULL is the largest value in PostgreSQL and the smallest elsewhere.
      const nullsFirst = nulls ? nulls === 'first' : isDescending === (this.#flavor === 'postgres')
      return { term, isDescending, nullsFirst }
    })
  }

  /** Replaces a reference to a selected alias by its expression, which can then be selected again as a hidden column. */
  #resolve(node: Node, clause: string): Node {
    const name = columnOf(node)?.table === undefined ? columnOf(node)?.column : undefined
    const selected = this.#selections.find((each) => name !== undefined && outputName(each) === name)
    if (selected && (clause === 'ORDER BY' || columnOf(withoutAlias(selected))?.column === name))
      return withoutAlias(selected)
    if (selected && !this.#mayBeColumn(name!)) return withoutAlias(selected)
    const starred = name !== undefined && clause === 'ORDER BY' ? this.#starredColumn(name) : undefined
    if (starred) return starred
    if (columnOf(node) && !this.#selections.some(aliasOf)) return node
    const inner = unwrapRaw(node)
    const code = is(inner, 'RawNode') ? (topLevelCodeOf(inner) ?? ',') : ''
    if (is(inner, 'ValueNode') || /^\s*\d+\s*$|,|\b(?:asc|desc|nulls|rollup)\b/i.test(code))
      this.#refuse(`a position, list or direction in raw SQL in ${clause}`, 'give each expression separately')
    if (clause === 'GROUP BY') this.#checkExpression(node)
    const words = nodesOf(node).flatMap((each) => {
      if (is(each, 'RawNode')) return codeOf(each).match(/[\p{L}\p{N}_]+(?![\p{L}\p{N}_]|\s*\()/gu) ?? []
      const reference = is(each, 'IdentifierNode') ? { column: each.name, table: undefined } : columnOf(each)
      return reference && reference.table === undefined ? [reference.column] : []
    })
    const isArgument = is(node, 'AggregateFunctionNode')
    for (const each of this.#selections) {
      const alias = aliasOf(each)
      if (alias === undefined || columnOf(withoutAlias(each))?.column === alias) continue
      if (
        words.some((word) => word.toLowerCase() === alias.toLowerCase()) &&
        !(isArgument && this.#column(node, alias))
      )
        this.#refuse(
          `the alias ${alias} in ${clause}`,
          'repeat its expression, or choose an alias that no column has',
        )
    }
    return node
  }

  /** ORDER BY finds a column of `selectAll(table)` by its name alone, which would be ambiguous in the select list. */
  #starredColumn(name: string): K.ReferenceNode | undefined {
    for (const each of this.#selections) {
      const table = is(each, 'ReferenceNode') && each.column.kind === 'SelectAllNode' ? each.table : undefined
      const reference = table && ({ kind: 'ReferenceNode', table, column: column(name) } as const)
      if (reference && this.#column(reference)) return reference
    }
    return undefined
  }

  #mayBeColumn(name: string): boolean {
    const relations = [...this.#scope.relations.values()]
    return relations.some((relation) => this.#catalog.get(relation.name ?? '')?.has(name) ?? true)
  }

  /** The declared column that an expression refers to, or that has the given name. */
  #column(node: Node, name?: string): ColumnInfo | undefined {
    const reference = name === undefined ? columnOf(node) : { table: undefined, column: name }
    if (!reference) return undefined
    for (const [alias, relation] of this.#scope.relations) {
      const column = this.#catalog.get(relation.name ?? '')?.get(reference.column)
      if (column && (reference.table ?? alias) === alias) return column
    }
    return undefined
  }

  #term(expression: Node, label: string): Term {
    const node = asAggregate(expression)
    if (!hasAggregate(node))
      return { type: 'value', operand: this.#operand(this.#checkGrouped(node, label), label) }
    if (is(node, 'FunctionNode') && node.func === 'coalesce' && node.arguments.length === 2) {
      const [first, fallback] = node.arguments.map(asAggregate)
      const constant = is(fallback, 'RawNode')
        ? Number(fallback.sqlFragments.join('?') || '?')
        : constantOf(fallback!)
      const isInteger = typeof constant === 'bigint' || Number.isInteger(constant)
      const hasDistinct = nodesOf(this.#root).some(
        (each) => is(each, 'AggregateFunctionNode') && each.distinct,
      )
      if (is(first, 'AggregateFunctionNode') && isInteger && !hasDistinct)
        return { type: 'coalesce', aggregate: this.#term(first, label), operand: this.#plain(node, label) }
    }
    if (!is(node, 'AggregateFunctionNode'))
      return this.#refuse(
        `the expression around an aggregate in ${label}`,
        'select the aggregates and combine them in the application',
      )
    const func = node.func.toLowerCase()
    const [argument] = node.aggregated
    if (node.aggregated.length === 1 && argument && !node.withinGroup) {
      if (argument.kind === 'RawNode' && /\bdistinct\b/i.test(codeOf(argument as K.RawNode)))
        this.#refuse(`DISTINCT in raw SQL in ${label}`, 'use distinct()')
      if (func === 'min' || func === 'max')
        return { type: func, operand: this.#extreme(node, argument, label) }
      const operand = this.#plain(node, label)
      if (!node.distinct && (func === 'count' || func === 'sum')) return { type: func, operand }
      if (!node.distinct && func === 'avg') {
        // SQLite's sum() fails on an integer overflow, which its avg() does not.
        const sum = this.#add({ ...node, func: this.#flavor === 'sqlite' ? 'total' : 'sum' } as Node)
        return { type: 'avg', operand, sum, count: this.#add({ ...node, func: 'count' } as Node) }
      }
      if (func === 'count' && !node.filter && !is(unwrapRaw(argument), 'ValueNode')) {
        this.#distinctArguments.push(argument)
        return { type: 'count-distinct', operand, argument: this.#operand(argument, label) }
      }
    }
    return this.#refuse(
      `the aggregate ${func}${node.distinct ? '(distinct)' : ''} in ${label}`,
      'use count, sum, avg, min or max, or add the shard key to GROUP BY',
    )
  }

  #having(node: Node): Having {
    if (is(node, 'ParensNode')) return this.#having(node.node)
    if (is(node, 'AndNode') || is(node, 'OrNode'))
      return {
        type: node.kind === 'AndNode' ? 'and' : 'or',
        left: this.#having(node.left),
        right: this.#having(node.right),
      }
    if (is(node, 'UnaryOperationNode') && operatorOf(node) === 'not' && !is(node.operand, 'AndNode'))
      return { type: 'not', operand: this.#having(node.operand) }
    if (is(node, 'BinaryOperationNode')) {
      const [operator, constant] = [operatorOf(node) ?? '', constantOf(node.rightOperand)]
      const term = (): Term =>
        this.#term(this.#resolve(node.leftOperand, 'HAVING'), this.#label('HAVING', node.leftOperand))
      if (constant === null && operator === 'is') return { type: 'null', term: term() }
      if (constant === null && operator === 'is not')
        return { type: 'not', operand: { type: 'null', term: term() } }
      if (COMPARISONS.includes(operator) && (typeof constant === 'bigint' || Number.isFinite(constant)))
        return { type: 'compare', term: term(), operator, constant: constant as number | bigint }
    }
    return this.#refuse(
      'this HAVING condition',
      'compare an aggregate with a number, or move the condition to WHERE',
    )
  }

  /** Refuses an expression whose value may differ between the rows of a group. */
  #checkGrouped(node: Node, label: string): Node {
    const isGrouped = (each: Node): boolean => this.#keys.some((key) => isSame(each, key))
    const isLoose = (each: Node): boolean => {
      if (isGrouped(each)) return false
      if (is(each, 'RawNode')) return /[\p{L}_]/u.test(codeOf(each))
      return is(each, 'SelectQueryNode') || columnOf(each) !== undefined
    }
    if (nodesOf(node, (each) => !isGrouped(each)).some(isLoose))
      this.#refuse(
        `${label}, which is neither grouped nor aggregated,`,
        'add it to GROUP BY or to the DISTINCT columns',
      )
    return node
  }

  #checkExpression(expression: Node): void {
    for (const node of nodesOf(expression, isOwnLevel)) {
      const call = asAggregate(node) === COUNT_ALL ? undefined : unknownCallOf(node)
      if (call)
        this.#refuse(
          `the function ${call}, which may be an aggregate,`,
          'write aggregates with eb.fn.sum() and the like, or apply the function in the application',
        )
      if (is(node, 'AggregateFunctionNode') && node.over)
        this.#refuse('a window function', 'compute it in the application')
      if (is(node, 'SelectQueryNode') && this.#aggregatesOuterRows(node))
        this.#refuse('an aggregate of outer columns in a subquery', 'move it out of the subquery')
    }
  }

  /** SQL assigns an aggregate to the outer query if all its columns come from there. */
  #aggregatesOuterRows(subquery: K.SelectQueryNode): boolean {
    const isOuter = (node: Node): boolean => {
      const table = columnOf(node)?.table
      const items = [...(subquery.from?.froms ?? []), ...(subquery.joins ?? []).map((join) => join.table)]
      const own = items.map((item) => aliasOf(item) ?? (item as K.TableNode).table?.identifier.name)
      return table === undefined ? !subquery.from : this.#scope.relations.has(table) && !own.includes(table)
    }
    return nodesOf(subquery, (node) => node === subquery || isOwnLevel(node)).some((node) => {
      const columns = is(node, 'AggregateFunctionNode') ? nodesOf(node).filter((each) => columnOf(each)) : []
      return columns.length > 0 && columns.every(isOuter)
    })
  }

  /** Selects an expression as a hidden column, with its collation unless it is known not to be text. */
  #operand(node: Node, label: string): Operand {
    const value = this.#add(node)
    const kind = this.#column(node)?.kind
    if (this.#cannotBeText(node)) return { value, isEnum: kind === 'enum', label }
    // Inside min(), the helper is valid however the statement is grouped.
    const isWrapped = this.#isAggregated && !hasAggregate(node)
    const helper = collationHelper(node, this.#flavor, (inner) => (isWrapped ? raw`min(${inner})` : inner))
    return { value, helper: this.#add(helper), isEnum: false, label }
  }

  #extreme(node: K.AggregateFunctionNode, argument: Node, label: string): Operand {
    const operand = this.#plain(node, label)
    if (this.#cannotBeText(argument)) return { ...operand, isEnum: this.#column(argument)?.kind === 'enum' }
    const wrap = (inner: Node): Node => ({ ...node, aggregated: [inner] }) as Node
    return { ...operand, helper: this.#add(collationHelper(argument, this.#flavor, wrap)) }
  }

  #cannotBeText(node: Node): boolean {
    if (is(node, 'AggregateFunctionNode') && ['count', 'sum', 'avg'].includes(node.func)) return true
    const kind = this.#column(node)?.kind
    return kind !== undefined && kind !== 'text' && kind !== 'folded-text' && kind !== 'other'
  }

  #plain(node: Node, label: string): Operand {
    return { value: this.#add(node), isEnum: false, label }
  }

  #add(node: Node): number {
    return this.#hidden.push(selection(node, hiddenName(this.#hidden.length))) - 1
  }

  #count(node: Node | undefined): number | undefined {
    if (!node) return undefined
    const given = constantOf(node)
    if (given === null && this.#flavor === 'postgres') return undefined
    if (/^\d{1,15}$/.test(String(given))) return Number(given)
    return this.#refuse('this LIMIT or OFFSET', 'pass a whole number from 0')
  }

  #label(clause: string, node: Node): string {
    return `${clause} ${outputName(node) ?? 'expression'} on ${this.#tables}`
  }

  get #tables(): string {
    return [...new Set(this.#scope.occurrences.map(({ table }) => table.name))].join(', ')
  }

  #refuse(what: string, advice: string): never {
    const message = `${what} cannot be merged across the shards of ${this.#tables}; ${advice}, or filter by one shard key`
    throw dalError('DAL_MERGE_UNSUPPORTED', message)
  }
}

/**
 * An expression that reports how the database compares a text. PostgreSQL gives the name of the collation. MySQL gives
 * `name:pad:weights`. SQLite has no such function, so the expression tests for RTRIM and NOCASE and gives the text as they see it.
 */
function collationHelper(node: Node, flavor: Flavor, aggregate: (inner: Node) => Node): Node {
  if (flavor === 'postgres') return raw`pg_collation_for(${aggregate(raw`(${node})::text`)})`
  if (flavor === 'sqlite') {
    const x = raw`(${node})`
    return aggregate(
      raw`case when typeof(${x}) <> 'text' then ${x} when ${x} = ${x} || ' ' then rtrim(${x}) when ${x} = lower(${x}) then lower(${x}) else ${x} end collate binary`,
    )
  }
  const x = aggregate(node)
  const space = raw`concat(left(${x}, 0), ' ')`
  return raw`concat_ws(':', collation(${x}), if(${space} = left(${x}, 0), hex(weight_string(${space})), ''), hex(weight_string(${x})))`
}

function collated(node: Node, collation: Node): Node {
  return raw`(${node}) ${collation}`
}

function isOwnLevel(node: Node): boolean {
  return node.kind !== 'SelectQueryNode'
}

/** Unwraps a fragment, and recognises the common sql`count(*)`. */
function asAggregate(node: Node): Node {
  const inner = unwrapRaw(node)
  return is(inner, 'RawNode') && /^\s*count\(\*\)\s*$/i.test(inner.sqlFragments.join('?')) ? COUNT_ALL : inner
}

function hasAggregate(expression: Node): boolean {
  return nodesOf(expression, isOwnLevel).some((node) => is(asAggregate(node), 'AggregateFunctionNode'))
}

function isStar(node: Node): boolean {
  const inner = unwrapRaw(withoutAlias(node))
  if (is(inner, 'RawNode')) return !aliasOf(node)
  return (
    inner.kind === 'SelectAllNode' || (is(inner, 'ReferenceNode') && inner.column.kind === 'SelectAllNode')
  )
}

function outputName(node: Node): string | undefined {
  return aliasOf(node) ?? columnOf(node)?.column
}

function constantOf(node: Node): unknown {
  const inner = unwrapRaw(node)
  return is(inner, 'ValueNode') ? inner.value : undefined
}

/** Structural equality. A column without a table equals one with a table: the database rejects it if that is ambiguous. */
function isSame(a: Node, b: Node): boolean {
  if (a === b) return true
  const [x, y] = [columnOf(a), columnOf(b)]
  if (x && y) return x.column === y.column && (x.table ?? y.table) === (y.table ?? x.table)
  const textOf = (node: Node): string =>
    JSON.stringify(node, (_, each) => (typeof each === 'bigint' ? `${each}n` : each))
  return a.kind === b.kind && textOf(a) === textOf(b)
}
