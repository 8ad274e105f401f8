import type * as K from 'kysely'
import {
  hasAggregate,
  isAggregate,
  ownNodesOf,
  resultExpressionsOf,
  withAggregateNodes,
} from './aggregates.ts'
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
import { type Formulas, inputNode, overInputs } from './computation.ts'
import { keyOwner } from './conditions.ts'
import { dalError } from './errors.ts'
import { bindsLooserThanAnd, codeOf, namedColumnOf, topLevelCodeOf } from './raw-sql.ts'
import type { Analysis, Scope } from './scopes.ts'
import { hasRawDistinct, isAggregated, isDistinct, obstacleIn } from './shard-local.ts'
import type { Operand } from './sort-keys.ts'

/** A value of a merged row, computed from hidden columns. */
export type Term =
  /** `value` is the same in all rows of a group. */
  | { readonly type: 'value' | 'min' | 'max' | 'sum' | 'count'; readonly operand: Operand }
  | { readonly type: 'avg'; readonly operand: Operand; readonly sum: number; readonly count: number }
  | { readonly type: 'count-distinct'; readonly operand: Operand; readonly argument: Operand }
  /** `coalesce(aggregate, constant)`: if the aggregate is NULL, every shard has returned the constant as `operand`. */
  | { readonly type: 'coalesce'; readonly operand: Operand; readonly aggregate: Term }
  /** An expression that a source evaluates. `operand.value` is its index in the computation. */
  | { readonly type: 'computed'; readonly operand: Operand }

/** A merged value that a computation uses. */
export interface Input {
  readonly term: Term
  /** SQLite: the hidden column that tells whether the value of a shard is a real. A `number` does not show that. */
  readonly isReal?: number
  /** SQLite: the value converts a text with which it is compared. */
  readonly hasAffinity?: boolean
}

/** The expressions around aggregates. */
export interface Computation extends Formulas {
  readonly inputs: readonly Input[]
  /** The statement as it was given. */
  readonly original: K.SelectQueryNode
}

/** A condition that the merge evaluates itself, which saves a round trip. */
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
  readonly computation: Computation | undefined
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
  /** MySQL: the enum columns by whose numbers the result is sorted. */
  readonly enums: readonly { readonly table: string; readonly column: ColumnInfo }[]
  /** MySQL: for each hidden sum that may add quotients, the hidden column that has all its digits. */
  readonly unrounded: ReadonlyMap<number, number>
}

export function hiddenName(index: number): string {
  return `fenbu_${index}`
}

/** Rewrites a SELECT so that the results of several shards can be merged into that of one database. */
export function planMerge(
  analysis: Analysis,
  context: { readonly catalog: Catalog; readonly flavor: Flavor },
): MergePlan {
  const root = withAggregateNodes(analysis.root as K.SelectQueryNode)
  return new MergePlanner(root, analysis.scopes[0]!, context.catalog, context.flavor).plan()
}

const COMPARISONS = ['=', '!=', '<>', '<', '<=', '>', '>=']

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
  readonly #inputs: Input[] = []
  readonly #computed: Node[] = []
  readonly #enums: MergePlan['enums'][number][] = []
  readonly #unrounded = new Map<number, number>()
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
    const expressions = resultExpressionsOf(root)
    for (const expression of expressions) this.#checkExpression(expression)
    if (hasRawDistinct(root)) this.#refuse('DISTINCT in raw SQL', 'use distinct()')
    this.#keys = (root.groupBy?.items ?? []).map(({ groupBy }) => this.#resolve(groupBy, 'GROUP BY'))
    this.#isAggregated = isAggregated(root)
    if (root.having && !root.groupBy && !expressions.some(hasAggregate))
      this.#refuse('HAVING without GROUP BY or an aggregate', 'move the condition to WHERE')
    if (isDistinct(root) && this.#isAggregated)
      this.#refuse('DISTINCT together with aggregates', 'leave out DISTINCT')
    if ((isDistinct(root) || this.#isAggregated) && expressions.some(hasWindow))
      this.#refuse('a window function beside DISTINCT or aggregates', 'move one of them to a derived table')
    if (isDistinct(root)) this.#keys = this.#selections.map(withoutAlias)
    const isGroupLocal = this.#keys.some((key) => keyOwner(key, this.#scope)?.isNullable === false)
    const rest = {
      offset: this.#count(offset?.offset) ?? 0,
      limit: this.#count(limit?.limit),
      starred: starredIn(this.#scope),
      enums: this.#enums,
      unrounded: this.#unrounded,
    }
    if (isDistinct(root) || (this.#isAggregated && !isGroupLocal))
      return { ...this.#planGroups(root), ...rest }
    const order = this.#order((node, label) => ({ type: 'value', operand: this.#operand(node, label) }))
    return { ...this.#withHidden(root), grouping: undefined, order, ...rest }
  }

  #planGroups({
    orderBy: _,
    having,
    ...root
  }: K.SelectQueryNode): Pick<MergePlan, 'node' | 'hidden' | 'grouping' | 'order'> {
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
    const isSimple = having && this.#isSimple(having.having)
    const simple = isSimple ? this.#having(having.having) : undefined
    const condition =
      having && !isSimple ? this.#overInputs(having.having, this.#label('HAVING', having), true) : undefined
    const computation =
      condition || this.#computed.length > 0
        ? { inputs: this.#inputs, expressions: this.#computed, condition, original: this.#root }
        : undefined
    const items = [...(root.groupBy?.items ?? [])]
    for (const groupBy of this.#distinctArguments) items.push({ kind: 'GroupByItemNode', groupBy })
    // On a part of a group, an expression could fail where it does not on the whole, as by a division by zero.
    const selections = (root.selections ?? []).map((each, at) =>
      outputs[at]?.type === 'computed' ? selection(raw`null`, aliasOf(each.selection)!) : each,
    )
    const node: K.SelectQueryNode = {
      ...root,
      selections,
      ...(items.length > 0 && { groupBy: { kind: 'GroupByNode', items } }),
    }
    return { ...this.#withHidden(node), grouping: { keys, outputs, having: simple, computation }, order }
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
      // MySQL picks the extreme by text, and then sorts by its number or its text, depending on the query plan.
      if (this.#flavor === 'mysql' && isExtremeOfEnum(resolved, this.#scope, this.#catalog))
        this.#refuse(`min or max of an enum or a set in ${label}`, 'cast its argument to char')
      const term = termOf(collation ? collated(resolved, collation) : this.#sortedAs(resolved), label)
      // NULL is the largest value in PostgreSQL and the smallest elsewhere.
      const nullsFirst = nulls ? nulls === 'first' : isDescending === (this.#flavor === 'postgres')
      return { term, isDescending, nullsFirst }
    })
  }

  /** MySQL sorts an enum by its number, which the result and a UNION would lose. */
  #sortedAs(node: Node): Node {
    const found = this.#flavor === 'mysql' ? this.#declared(node) : undefined
    if (found?.column.kind !== 'enum') return node
    this.#enums.push(found)
    return raw`${node} + 0`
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
    if (is(inner, 'RawNode') && /^\s*\(\s*\)\s*$/.test(inner.sqlFragments.join('?')))
      this.#refuse(`the empty list in ${clause}`, 'leave it out')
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

  #column(node: Node, name?: string): ColumnInfo | undefined {
    return this.#declared(node, name)?.column
  }

  /** The declared column that an expression refers to, or that has the given name. */
  #declared(node: Node, name?: string): { alias: string; table: string; column: ColumnInfo } | undefined {
    const reference = name === undefined ? columnOf(node) : { table: undefined, column: name }
    if (!reference) return undefined
    for (const [alias, { name: table = '' }] of this.#scope.relations) {
      const column = this.#catalog.get(table)?.get(reference.column)
      if (column && (reference.table ?? alias) === alias) return { alias, table, column }
    }
    return undefined
  }

  #term(expression: Node, label: string): Term {
    const node = unwrapRaw(expression)
    if (!hasAggregate(node))
      return { type: 'value', operand: this.#operand(this.#checkGrouped(node, label), label) }
    const defaulted = this.#defaultedAggregate(node)
    if (defaulted)
      return { type: 'coalesce', aggregate: this.#term(defaulted, label), operand: this.#plain(node, label) }
    if (!isAggregate(node)) {
      const value = this.#computed.push(this.#overInputs(node, label, false)) - 1
      return { type: 'computed', operand: { value, label } }
    }
    const func = node.func.toLowerCase()
    const [argument] = node.aggregated
    if (node.aggregated.length === 1 && argument && !node.withinGroup) {
      if (argument.kind === 'RawNode' && /\bdistinct\b/i.test(codeOf(argument as K.RawNode)))
        this.#refuse(`DISTINCT in raw SQL in ${label}`, 'use distinct()')
      if (func === 'min' || func === 'max')
        return { type: func, operand: this.#extreme(node, argument, label) }
      const operand = this.#plain(node, label)
      if (!node.distinct && func === 'sum') this.#addUnrounded(node, operand.value)
      if (!node.distinct && (func === 'count' || func === 'sum')) return { type: func, operand }
      if (!node.distinct && func === 'avg') {
        // SQLite's sum() fails on an integer overflow, which its avg() does not.
        const sum = this.#add({ ...node, func: this.#flavor === 'sqlite' ? 'total' : 'sum' } as Node)
        this.#addUnrounded({ ...node, func: 'sum' } as Node, sum)
        return { type: 'avg', operand, sum, count: this.#add({ ...node, func: 'count' } as Node) }
      }
      // GROUP BY would take a number for a position.
      if (func === 'count' && !node.filter && literalOf(argument) === undefined) {
        this.#distinctArguments.push(argument)
        return { type: 'count-distinct', operand, argument: this.#operand(argument, label) }
      }
    }
    return this.#refuse(
      `the aggregate ${func}${node.distinct ? '(distinct)' : ''} in ${label}`,
      'use count, sum, avg, min or max, or add the shard key to GROUP BY',
    )
  }

  /** MariaDB adds quotients with more digits than it returns, so the sums of the shards may not add up. */
  #addUnrounded(sum: Node, column: number): void {
    if (this.#flavor === 'mysql' && nodesOf(this.#root).some(isDivision))
      this.#unrounded.set(column, this.#add(raw`cast(${sum} as decimal(65, 30))`))
  }

  /** The aggregate of `coalesce(aggregate, integer)`, which needs no computation. */
  #defaultedAggregate(node: Node): Node | undefined {
    if (!is(node, 'FunctionNode') || node.func !== 'coalesce' || node.arguments.length !== 2) return undefined
    const [first, constant] = [unwrapRaw(node.arguments[0]!), literalOf(node.arguments[1]!)]
    const isInteger = typeof constant === 'bigint' || Number.isInteger(constant)
    const hasDistinct = nodesOf(this.#root).some((each) => is(each, 'AggregateFunctionNode') && each.distinct)
    return isAggregate(first) && isInteger && !hasDistinct ? first : undefined
  }

  #overInputs(expression: Node, label: string, isHaving: boolean): Node {
    const refuse = (what: string): never =>
      this.#refuse(`${what} in ${label}`, 'select the aggregates and combine them in the application')
    const input = (node: Node): Node => {
      // MySQL and SQLite know the selected aliases in HAVING.
      const resolved = isHaving && this.#flavor !== 'postgres' ? this.#resolve(node, 'HAVING') : node
      if (columnOf(node) && !columnOf(resolved)) return raw`(${this.#overInputs(resolved, label, false)})`
      // Within an expression, MySQL keeps more digits of a quotient than it returns.
      if (this.#flavor === 'mysql' && ownNodesOf(resolved).some(isDivision))
        refuse('a division inside an aggregate or a group')
      // MariaDB also keeps them through a derived table that it merges into the statement.
      const isCount = isAggregate(resolved) && resolved.func.toLowerCase() === 'count'
      if (this.#flavor === 'mysql' && !isCount && hasDerivedQuotient(this.#root))
        refuse('a derived table that selects a division, read')
      if (this.#flavor === 'mysql' && isAggregate(resolved) && resolved.func.toLowerCase() === 'avg') {
        // It does so for an average too, while some versions round `sum / count`. So only its leading digits can be had.
        if (!ownNodesOf(expression).flatMap(roundedOperandsOf).includes(node))
          refuse('avg, unless it is directly rounded to at most 4 decimals,')
        const [sum, count] = ['sum', 'count'].map((func) => this.#input({ ...resolved, func } as Node, label))
        return raw`(${sum!} * 1.000000000000000 / ${count!})`
      }
      const isCollated = (each: Node): boolean => is(each, 'RawNode') && /\bcollate\b/i.test(codeOf(each))
      if (this.#flavor === 'sqlite' && ownNodesOf(resolved).some(isCollated)) refuse('COLLATE')
      return this.#input(resolved, label)
    }
    const isNumber = (node: Node): boolean => /^(?:integer|scalar)$/.test(this.#column(node)?.kind ?? '')
    const isIndivisible = (node: Node): boolean =>
      ownNodesOf(node).some((each) => this.#isKey(each) && !columnOf(each)) ||
      ownNodesOf(node).some((each) => columnOf(each) && !isNumber(each))
    return overInputs(expression, { input, isIndivisible, refuse })
  }

  #input(node: Node, label: string): Node {
    const term = this.#term(node, label)
    if (this.#flavor !== 'sqlite') return inputNode(this.#inputs.push({ term }) - 1)
    const hasAffinity = (each: Node): boolean =>
      is(each, 'ParensNode') ? hasAffinity(each.node) : Boolean(columnOf(each)) || is(each, 'CastNode')
    const isReal = this.#add(raw`typeof(${node}) = 'real'`)
    return inputNode(this.#inputs.push({ term, isReal, hasAffinity: hasAffinity(node) }) - 1)
  }

  /** True for a condition that only compares aggregates and groups with numbers or NULL. */
  #isSimple(node: Node, isEnclosed = true): boolean {
    if (is(node, 'ParensNode')) return this.#isSimple(node.node)
    if (is(node, 'OrNode')) return isEnclosed && this.#isSimple(node.left) && this.#isSimple(node.right)
    if (is(node, 'AndNode')) return this.#isSimple(node.left, false) && this.#isSimple(node.right, false)
    if (is(node, 'UnaryOperationNode'))
      return operatorOf(node) === 'not' && !is(node.operand, 'AndNode') && this.#isSimple(node.operand, false)
    if (!is(node, 'BinaryOperationNode') || bindsLooserThanAnd(node, true)) return false
    const [operator, constant] = [operatorOf(node) ?? '', constantOf(node.rightOperand)]
    const isNumber = typeof constant === 'bigint' || Number.isFinite(constant)
    const isTest =
      constant === null
        ? operator === 'is' || operator === 'is not'
        : isNumber && COMPARISONS.includes(operator)
    if (!isTest) return false
    const left = unwrapRaw(
      columnOf(node.leftOperand) ? this.#resolve(node.leftOperand, 'HAVING') : node.leftOperand,
    )
    return isAggregate(left) || !hasAggregate(left) || this.#defaultedAggregate(left) !== undefined
  }

  #having(node: Node): Having {
    if (is(node, 'ParensNode')) return this.#having(node.node)
    if (is(node, 'AndNode') || is(node, 'OrNode'))
      return {
        type: node.kind === 'AndNode' ? 'and' : 'or',
        left: this.#having(node.left),
        right: this.#having(node.right),
      }
    if (is(node, 'UnaryOperationNode')) return { type: 'not', operand: this.#having(node.operand) }
    const { leftOperand, rightOperand } = node as K.BinaryOperationNode
    const operator = operatorOf(node as K.BinaryOperationNode)!
    const term = this.#term(this.#resolve(leftOperand, 'HAVING'), this.#label('HAVING', leftOperand))
    if (operator === 'is') return { type: 'null', term }
    if (operator === 'is not') return { type: 'not', operand: { type: 'null', term } }
    return { type: 'compare', term, operator, constant: constantOf(rightOperand) as number | bigint }
  }

  /** Refuses an expression whose value may differ between the rows of a group. */
  #checkGrouped(node: Node, label: string): Node {
    const isGrouped = (each: Node): boolean => this.#isKey(each) || this.#followsFromKeys(each)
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

  #isKey(node: Node): boolean {
    return this.#keys.some((key) => isSame(node, key))
  }

  /** True for a column of a table whose whole primary key is in GROUP BY, and is unique across shards. */
  #followsFromKeys(node: Node): boolean {
    const found = this.#root.groupBy && this.#declared(node)
    if (!found) return false
    const primaryKey = [...this.#catalog.get(found.table)!.values()].filter((each) => each.isInPrimaryKey)
    const shardKey = this.#scope.relations.get(found.alias)!.occurrence?.table.key
    const grouped = this.#keys.map((key) => this.#declared(key)).filter((each) => each?.alias === found.alias)
    return (
      primaryKey.some(({ name }) => name === (shardKey ?? name)) &&
      primaryKey.every((column) => grouped.some((each) => each!.column === column))
    )
  }

  #checkExpression(expression: Node): void {
    const obstacle = obstacleIn(expression, this.#scope, this.#catalog)
    if (obstacle) this.#refuse(...obstacle)
  }

  /** Selects an expression as a hidden column, with its collation unless it is known not to be text. */
  #operand(node: Node, label: string): Operand {
    const value = this.#add(node)
    if (this.#cannotBeText(node)) return { value, enumType: this.#enumTypeOf(node), label }
    // Inside min(), the helper is valid however the statement is grouped.
    const isWrapped = this.#isAggregated && !hasAggregate(node)
    const helper = collationHelper(node, this.#flavor, (inner) => (isWrapped ? raw`min(${inner})` : inner))
    return { value, helper: this.#add(helper), label }
  }

  #extreme(node: K.AggregateFunctionNode, argument: Node, label: string): Operand {
    const operand = this.#plain(node, label)
    if (this.#cannotBeText(argument)) return { ...operand, enumType: this.#enumTypeOf(argument) }
    const wrap = (inner: Node): Node => ({ ...node, aggregated: [inner] }) as Node
    return { ...operand, helper: this.#add(collationHelper(argument, this.#flavor, wrap)) }
  }

  #enumTypeOf(node: Node): string | undefined {
    const column = this.#column(node)
    return column?.kind === 'enum' ? column.type : undefined
  }

  #cannotBeText(node: Node): boolean {
    if (is(node, 'AggregateFunctionNode') && ['count', 'sum', 'avg'].includes(node.func)) return true
    const kind = this.#column(node)?.kind
    return kind !== undefined && kind !== 'text' && kind !== 'folded-text' && kind !== 'other'
  }

  #plain(node: Node, label: string): Operand {
    return { value: this.#add(node), label }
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
    return [...new Set(shardedTablesOf(this.#scope))].join(', ')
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

function shardedTablesOf({ occurrences, relations }: Scope): string[] {
  const inner = [...relations.values()].flatMap(({ derived }) => (derived ? shardedTablesOf(derived) : []))
  return [...occurrences.map(({ table }) => table.name), ...inner]
}

/** The sharded tables of which `*` selects all columns, also through derived tables. */
function starredIn({ node, relations }: Scope): string[] {
  const selections = ((node as K.SelectQueryNode).selections ?? []).map((each) => each.selection)
  const stars = selections.filter((each) => isStar(each) && !is(each, 'RawNode')) as K.ReferenceNode[]
  return [...relations]
    .filter(([alias]) => stars.some(({ table }) => !table || tableName(table) === alias))
    .flatMap(([, { occurrence, derived }]) => (derived ? starredIn(derived) : (occurrence?.table.name ?? [])))
}

function isExtremeOfEnum(expression: Node, scope: Scope, catalog: Catalog): boolean {
  const node = unwrapRaw(expression)
  const argument = isAggregate(node) && /^(?:min|max)$/i.test(node.func) ? node.aggregated[0] : undefined
  return argument !== undefined && isEnumColumn(argument, scope, catalog)
}

/** MySQL: true for a column of the type ENUM or SET, also if a derived table passes it on. */
function isEnumColumn(node: Node, scope: Scope, catalog: Catalog): boolean {
  const reference = namedColumnOf(node)
  if (!reference) return false
  return [...scope.relations].some(([alias, { name = '', derived }]) => {
    if ((reference.table ?? alias) !== alias) return false
    if (!derived) return /^(?:enum|set)\(/.test(catalog.get(name)?.get(reference.column)?.type ?? '')
    return ((derived.node as K.SelectQueryNode).selections ?? []).some(({ selection }) => {
      if (isStar(selection)) return isEnumColumn(column(reference.column), derived, catalog)
      return (
        outputName(selection) === reference.column && isEnumColumn(withoutAlias(selection), derived, catalog)
      )
    })
  })
}

function hasWindow(expression: Node): boolean {
  return ownNodesOf(expression).some((node) => is(node, 'AggregateFunctionNode') && node.over)
}

function isDivision(node: Node): boolean {
  return is(node, 'RawNode') ? codeOf(node).includes('/') : is(node, 'OperatorNode') && node.operator === '/'
}

function hasDerivedQuotient({ from, joins = [] }: K.SelectQueryNode): boolean {
  return [...(from?.froms ?? []), ...joins.map(({ table }) => table)]
    .flatMap((item) => nodesOf(item))
    .some((node) => node.kind === 'SelectionNode' && nodesOf(node).some(isDivision))
}

/** The children that a node rounds to at most 4 decimals. */
function roundedOperandsOf(node: Node): Node[] {
  if (is(node, 'CastNode')) {
    const { dataType } = node.dataType as K.DataTypeNode
    return /^decimal\(\d+, *[0-4]\)$/.test(dataType) ? [unwrapRaw(node.expression)] : []
  }
  if (is(node, 'FunctionNode') && node.func.toLowerCase() === 'round') {
    const [operand, decimals] = node.arguments
    return operand && (!decimals || /^[0-4]$/.test(String(literalOf(decimals)))) ? [unwrapRaw(operand)] : []
  }
  if (!is(node, 'RawNode')) return []
  const isRounded = (_: Node, at: number): boolean =>
    /\bround\s*\(\s*$/i.test(node.sqlFragments[at]!) &&
    /^\s*(?:,\s*[0-4]\s*)?\)/.test(node.sqlFragments[at + 1]!)
  return node.parameters.filter(isRounded).map(unwrapRaw)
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

/** The same, and the number in a fragment such as sql`0`. */
function literalOf(node: Node): unknown {
  const inner = unwrapRaw(node)
  if (!is(inner, 'RawNode')) return constantOf(inner)
  const number = Number(inner.sqlFragments.join('?') || '?')
  return Number.isNaN(number) ? undefined : number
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
