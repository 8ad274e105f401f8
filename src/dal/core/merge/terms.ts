import type * as K from 'kysely'
import { hasAggregate, isAggregate } from '../aggregates.ts'
import { is, literalOf, type Node, nodesOf, raw, unwrapRaw } from '../ast.ts'
import { codeOf } from '../raw-sql.ts'
import { ComputationPlanner } from './computation-planner.ts'
import type { GroupKeys } from './group-keys.ts'
import type { HiddenColumns } from './hidden-columns.ts'
import type { Term } from './merge-plan.ts'
import type { MergedSelect } from './merged-select.ts'
import { isDivision } from './quotients.ts'

/**
 * Plans the values of a group that has rows in several shards. For each expression it selects what every shard must return,
 * such as the sum and the count for an average, and gives the term that combines those columns.
 */
export class TermPlanner {
  /** The arguments of `count(distinct …)`. The shards group by them in addition, so that the merge sees each value. */
  readonly distinctArguments: Node[] = []
  /** See `MergePlan.unrounded`. */
  readonly unrounded: Map<number, number> = new Map()
  readonly computation: ComputationPlanner
  readonly #select: MergedSelect
  readonly #keys: GroupKeys
  readonly #hidden: HiddenColumns

  constructor(select: MergedSelect, keys: GroupKeys, hidden: HiddenColumns) {
    this.#select = select
    this.#keys = keys
    this.#hidden = hidden
    this.computation = new ComputationPlanner(select, keys, hidden, (node, label) => this.termOf(node, label))
  }

  termOf(expression: Node, label: string): Term {
    const node = unwrapRaw(expression)
    if (!hasAggregate(node)) {
      this.#keys.checkGrouped(node, label)
      return { type: 'value', operand: this.#hidden.addCompared(node, label) }
    }
    if (isAggregate(node)) return this.#aggregateTerm(node, label)

    const defaulted = this.#defaultedAggregateOf(node)
    if (defaulted) {
      const aggregate = this.termOf(defaulted, label)
      return { type: 'coalesce', aggregate, operand: this.#hidden.addPlain(node, label) }
    }

    return { type: 'computed', operand: { value: this.computation.addExpression(node, label), label } }
  }

  /** True if only a source can evaluate the expression, so that its term would be `computed`. */
  needsComputation(expression: Node): boolean {
    const node = unwrapRaw(expression)
    return hasAggregate(node) && !isAggregate(node) && !this.#defaultedAggregateOf(node)
  }

  #aggregateTerm(node: K.AggregateFunctionNode, label: string): Term {
    const hidden = this.#hidden
    const func = node.func.toLowerCase()
    const [argument, ...others] = node.aggregated
    if (!argument || others.length > 0 || node.withinGroup) return this.#refuseAggregate(node, label)
    if (is(argument, 'RawNode') && /\bdistinct\b/i.test(codeOf(argument)))
      this.#select.refuse(`DISTINCT in raw SQL in ${label}`, 'use distinct()')

    // DISTINCT does not change an extreme.
    if (func === 'min' || func === 'max')
      return { type: func, operand: hidden.addExtreme(node, argument, label) }
    if (node.distinct) return this.#distinctTerm(node, argument, label)

    // For an average, this column only gives the type and the scale of the result.
    const operand = hidden.addPlain(node, label)
    switch (func) {
      case 'count':
        return { type: 'count', operand }
      case 'sum':
        this.#addUnrounded(node, operand.value)
        return { type: 'sum', operand }
      case 'avg': {
        const sum = hidden.add(withFunction(node, this.#select.rules.sumOfAverage))
        this.#addUnrounded(withFunction(node, 'sum'), sum)
        const count = hidden.add(withFunction(node, 'count'))
        return { type: 'avg', operand, sum, count }
      }
      default:
        return this.#refuseAggregate(node, label)
    }
  }

  #distinctTerm(node: K.AggregateFunctionNode, argument: Node, label: string): Term {
    // The argument goes into GROUP BY, which would ignore a FILTER and take a number for a position.
    const canGroupByArgument = !node.filter && literalOf(argument) === undefined
    if (node.func.toLowerCase() !== 'count' || !canGroupByArgument)
      this.#refuseAggregate(node, label, 'use DISTINCT only in a count of a column, without FILTER')

    this.distinctArguments.push(argument)
    const operand = this.#hidden.addPlain(node, label)
    return { type: 'count-distinct', operand, argument: this.#hidden.addCompared(argument, label) }
  }

  #refuseAggregate(
    { func, distinct }: K.AggregateFunctionNode,
    label: string,
    advice = 'use count, sum, avg, min or max of one argument',
  ): never {
    const what = `the aggregate ${func.toLowerCase()}${distinct ? '(distinct)' : ''} in ${label}`
    return this.#select.refuse(what, `${advice}, or add the shard key to GROUP BY`)
  }

  /**
   * MariaDB adds the hidden digits of quotients and rounds only the result of `sum(a / b)`, so the rounded sums of the shards
   * may not add up. A second column with all digits lets the merge see whether a shard has rounded.
   */
  #addUnrounded(sum: Node, column: number): void {
    const { rules, root } = this.#select
    if (rules.keepsHiddenDigitsOfQuotients && nodesOf(root).some(isDivision))
      this.unrounded.set(column, this.#hidden.add(raw`cast(${sum} as decimal(65, 30))`))
  }

  /** The aggregate of `coalesce(aggregate, integer)`. This form is common, and the merge evaluates it without a source. */
  #defaultedAggregateOf(node: Node): Node | undefined {
    if (!is(node, 'FunctionNode') || node.func !== 'coalesce') return undefined
    const [first, second, ...others] = node.arguments
    if (!first || !second || others.length > 0) return undefined

    const constant = literalOf(second)
    if (typeof constant !== 'bigint' && !Number.isInteger(constant)) return undefined

    // `count(distinct …)` adds a GROUP BY. Empty shards then return no row from which the merge could take the constant.
    const hasDistinct = nodesOf(this.#select.root).some(
      (each) => is(each, 'AggregateFunctionNode') && each.distinct,
    )
    const aggregate = unwrapRaw(first)
    return isAggregate(aggregate) && !hasDistinct ? aggregate : undefined
  }
}

function withFunction(aggregate: K.AggregateFunctionNode, func: string): K.AggregateFunctionNode {
  return { ...aggregate, func }
}
