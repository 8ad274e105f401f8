import type * as K from 'kysely'
import { hasAggregate } from '../aggregates.ts'
import { is, type Node, raw, selection } from '../ast.ts'
import type { EngineRules } from '../engine-rules.ts'
import { hiddenName, type Operand } from './merge-plan.ts'
import type { MergedSelect } from './merged-select.ts'

/** The columns that the planner appends to the select list, and the operands that refer to them. */
export class HiddenColumns {
  readonly #select: MergedSelect
  readonly #selections: K.SelectionNode[] = []

  constructor(select: MergedSelect) {
    this.#select = select
  }

  get count(): number {
    return this.#selections.length
  }

  /** The statement with the hidden columns that have been added so far. */
  appendedTo(node: K.SelectQueryNode): K.SelectQueryNode {
    return { ...node, selections: [...(node.selections ?? []), ...this.#selections] }
  }

  /** Selects an expression, and returns the index of its column. */
  add(node: Node): number {
    const index = this.#selections.length
    this.#selections.push(selection(node, hiddenName(index)))
    return index
  }

  /** Selects an expression that needs no collation, such as a sum. */
  addPlain(node: Node, label: string): Operand {
    return { value: this.add(node), label }
  }

  /** Selects an expression whose values the merge compares, and its collation if it may be text. */
  addCompared(node: Node, label: string): Operand {
    const value = this.add(node)
    if (!this.#mayBeText(node)) return { value, enumType: this.#enumTypeOf(node), label }

    // The helper is not in GROUP BY. Inside min() it is valid however the statement is grouped.
    const needsAggregate = this.#select.isAggregated && !hasAggregate(node)
    const aggregated = (inner: Node): Node => (needsAggregate ? raw`min(${inner})` : inner)
    return { value, helper: this.add(collationHelper(node, this.#select.rules, aggregated)), label }
  }

  /** Selects a `min` or `max`, and the collation of its argument if that may be text. */
  addExtreme(extreme: K.AggregateFunctionNode, argument: Node, label: string): Operand {
    const operand = this.addPlain(extreme, label)
    if (!this.#mayBeText(argument)) return { ...operand, enumType: this.#enumTypeOf(argument) }

    // The same aggregate picks the helper that belongs to the extreme value.
    const aggregated = (inner: Node): K.AggregateFunctionNode => ({ ...extreme, aggregated: [inner] })
    return { ...operand, helper: this.add(collationHelper(argument, this.#select.rules, aggregated)) }
  }

  #mayBeText(node: Node): boolean {
    if (is(node, 'AggregateFunctionNode') && ['count', 'sum', 'avg'].includes(node.func)) return false
    const kind = this.#select.declaredColumnOf(node)?.column.kind
    return kind === undefined || kind === 'text' || kind === 'folded-text' || kind === 'other'
  }

  #enumTypeOf(node: Node): string | undefined {
    const column = this.#select.declaredColumnOf(node)?.column
    return column?.kind === 'enum' ? column.type : undefined
  }
}

/**
 * An expression that reports how the database compares a text. sort-keys.ts reads its value. `aggregated` wraps the part that
 * reads a row, so that the expression is valid in a grouped statement.
 */
function collationHelper(text: Node, { textOrder }: EngineRules, aggregated: (inner: Node) => Node): Node {
  switch (textOrder) {
    case 'ranks':
      // The name of the collation.
      return raw`pg_collation_for(${aggregated(raw`(${text})::text`)})`

    case 'weights': {
      // `name:pad:weights`. `pad` is the weight of a space if the collation ignores trailing spaces, and empty otherwise.
      // `left(x, 0)` is an empty text that has the collation of x.
      const x = aggregated(text)
      const space = raw`concat(left(${x}, 0), ' ')`
      return raw`concat_ws(':', collation(${x}), if(${space} = left(${x}, 0), hex(weight_string(${space})), ''), hex(weight_string(${x})))`
    }

    case 'folding': {
      // The text as its collation sees it: without trailing spaces under RTRIM, and in lower case under NOCASE.
      const x = raw`(${text})`
      return aggregated(
        raw`case when typeof(${x}) <> 'text' then ${x} when ${x} = ${x} || ' ' then rtrim(${x}) when ${x} = lower(${x}) then lower(${x}) else ${x} end collate binary`,
      )
    }
  }
}
