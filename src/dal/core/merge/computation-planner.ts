import type * as K from 'kysely'
import { isAggregate, ownNodesOf } from '../aggregates.ts'
import { columnOf, is, type Node, raw } from '../ast.ts'
import { codeOf } from '../raw-sql.ts'
import { inputNode, overInputs } from './computation.ts'
import type { GroupKeys } from './group-keys.ts'
import type { HiddenColumns } from './hidden-columns.ts'
import type { Computation, Input, Term } from './merge-plan.ts'
import type { MergedSelect } from './merged-select.ts'
import { resolveNames } from './names.ts'
import { hasDerivedQuotient, isDivision, isRoundedIn } from './quotients.ts'

export type TermOf = (expression: Node, label: string) => Term

/**
 * Collects the expressions around aggregates, and the inputs that they need. `round(sum(a) / count(*), 2)` becomes
 * `round(input 0 / input 1, 2)`. The merge computes the inputs, and one source the rest: see computation.ts.
 */
export class ComputationPlanner {
  readonly #select: MergedSelect
  readonly #keys: GroupKeys
  readonly #hidden: HiddenColumns
  readonly #termOf: TermOf
  readonly #inputs: Input[] = []
  readonly #expressions: Node[] = []
  #condition: Node | undefined

  constructor(select: MergedSelect, keys: GroupKeys, hidden: HiddenColumns, termOf: TermOf) {
    this.#select = select
    this.#keys = keys
    this.#hidden = hidden
    this.#termOf = termOf
  }

  /** Adds an expression of the select list or of ORDER BY, and returns its index in the computation. */
  addExpression(expression: Node, label: string): number {
    const formula = this.#formulaOf(expression, label, false)
    return this.#expressions.push(formula) - 1
  }

  /** Lets the source evaluate the HAVING condition. */
  setCondition(condition: Node, label: string): void {
    this.#condition = this.#formulaOf(condition, label, this.#select.rules.resolvesAliasesInHaving)
  }

  /** Undefined if no source needs to compute anything. */
  result(): Computation | undefined {
    if (!this.#condition && this.#expressions.length === 0) return undefined
    return {
      inputs: this.#inputs,
      expressions: this.#expressions,
      condition: this.#condition,
      original: this.#select.root,
    }
  }

  /** The expression with an input in place of each part that reads rows. */
  #formulaOf(expression: Node, label: string, mayUseAliases: boolean): Node {
    const input = (part: Node): Node => {
      const resolved = mayUseAliases ? resolveNames(this.#select, part, 'HAVING') : part
      const isAliasOfExpression = columnOf(part) && !columnOf(resolved)
      if (isAliasOfExpression) return raw`(${this.#formulaOf(resolved, label, false)})`

      if (this.#select.rules.keepsHiddenDigitsOfQuotients) {
        this.#checkHasNoQuotient(resolved, label)
        if (isCallOf(resolved, 'avg'))
          return this.#roundedAverage(resolved, isRoundedIn(expression, part), label)
      }
      return this.#addInput(resolved, label)
    }

    return overInputs(expression, {
      input,
      isIndivisible: (node) => this.#isIndivisible(node),
      refuse: (what) => this.#refuse(what, label),
    })
  }

  /**
   * True if an expression without aggregates must be one input as a whole. That is so if it contains a grouped expression, whose
   * columns have no single value in a group. It is also so if it reads a column that is not a number, whose exact type or
   * collation an input would lose.
   */
  #isIndivisible(expression: Node): boolean {
    return ownNodesOf(expression).some((node) => {
      if (!columnOf(node)) return this.#keys.has(node)
      const kind = this.#select.declaredColumnOf(node)?.column.kind
      return kind !== 'integer' && kind !== 'scalar'
    })
  }

  /** An input has only the digits that the shards return, but one database would calculate with the hidden ones too. */
  #checkHasNoQuotient(input: Node, label: string): void {
    if (ownNodesOf(input).some(isDivision)) this.#refuse('a division inside an aggregate or a group', label)

    // Any column of the derived table may be the quotient. Only a count does not depend on its digits.
    if (!isCallOf(input, 'count') && hasDerivedQuotient(this.#select.root))
      this.#refuse('a derived table that selects a division, read', label)
  }

  /**
   * An average is a quotient too: over 0, 0 and 1, `avg(x) * 3` gives 1.0000 although `avg(x)` gives 0.3333. The source could
   * divide the merged sum by the merged count, but versions differ in how many hidden digits that quotient has. So the result is
   * certain only if the statement rounds those digits away. The factor gives the quotient more digits than the rounding reads.
   */
  #roundedAverage(average: K.AggregateFunctionNode, isRounded: boolean, label: string): Node {
    if (!isRounded) this.#refuse('avg, unless it is directly rounded to at most 4 decimals,', label)

    const inputOf = (func: string): Node => this.#addInput({ ...average, func } as Node, label)
    return raw`(${inputOf('sum')} * 1.000000000000000 / ${inputOf('count')})`
  }

  /** Adds an input, and returns its placeholder. */
  #addInput(node: Node, label: string): Node {
    const { hasDynamicTypes, textOrder } = this.#select.rules

    // SQLite applies the COLLATE in `min(a collate nocase) = 'x'` to the comparison too. An input would not pass it on.
    if (textOrder === 'folding' && ownNodesOf(node).some(hasCollate)) this.#refuse('COLLATE', label)

    let input: Input = { term: this.#termOf(node, label) }
    if (hasDynamicTypes) {
      // `1 / 2` is 0 and `1.0 / 2` is 0.5, but a driver returns the same number for 1 and 1.0.
      const isReal = this.#hidden.add(raw`typeof(${node}) = 'real'`)
      input = { ...input, isReal, hasAffinity: hasAffinity(node) }
    }
    return inputNode(this.#inputs.push(input) - 1)
  }

  #refuse(what: string, label: string): never {
    return this.#select.refuse(
      `${what} in ${label}`,
      'select the aggregates and combine them in the application',
    )
  }
}

function isCallOf(node: Node, func: string): node is K.AggregateFunctionNode {
  return isAggregate(node) && node.func.toLowerCase() === func
}

function hasCollate(node: Node): boolean {
  return is(node, 'RawNode') && /\bcollate\b/i.test(codeOf(node))
}

/** In SQLite only columns and casts have an affinity, also within parentheses. */
function hasAffinity(node: Node): boolean {
  if (is(node, 'ParensNode')) return hasAffinity(node.node)
  return columnOf(node) !== undefined || is(node, 'CastNode')
}
