import { assert } from '../../../platform/base/index.ts'
import type { EngineRules } from '../engine-rules.ts'
import { dalError } from '../errors.ts'
import { rulesOf } from '../rules-by-engine.ts'
import { Aggregator, type Group } from './aggregator.ts'
import { compareKeys, identityOf, type SortKey } from './compare-keys.ts'
import type { InputColumn } from './computation.ts'
import type { Grouping, Having, MergePlan, Operand, OrderKey, Term } from './merge-plan.ts'
import { type Cell, type MergedColumn, OperandReader, unmergeable } from './operand-reader.ts'
import type { RawRow, RawValue, ValueType } from './raw-values.ts'
import {
  isText,
  type MergeContext,
  type Purpose,
  rankedText,
  type SourceOrder,
  sourceOrderOf,
} from './sort-keys.ts'

/** A row with the keys by which it sorts. */
export interface KeyedRow {
  readonly row: RawRow
  readonly keys: readonly SortKey[]
}

/** The values that a source has computed for the expressions around aggregates. */
export interface Computed {
  readonly types: readonly ValueType[]
  /** The values for each group. Groups that the HAVING condition rejects are missing. */
  readonly rows: ReadonlyMap<Group, RawRow>
}

/** Distinct values that a source must put in order before they can be compared. */
export interface Ranking {
  readonly operand: Operand
  readonly order: SourceOrder
  readonly values: readonly string[]
}

/** A term of ORDER BY, and the function that gives the key of its value. */
interface Sorter {
  readonly term: Term
  readonly keyOf: (cell: Cell) => SortKey
}

/**
 * Combines the rows that the shards returned for `plan.node`. It does no I/O, so its caller asks a source where that is needed:
 *
 * 1. The caller answers the `rankings` of the rows with `setRanks`.
 * 2. Without grouping, `merge` gives the result. A stream uses `keyed` and `compare` instead. These rows keep their hidden columns.
 * 3. With grouping, `groups` forms the groups. If the plan has a computation, a source evaluates it over their `inputs`. Then
 *    `select` sorts and pages the groups, and `rowOf` gives the row of each.
 */
export class Merger {
  readonly #plan: MergePlan
  readonly #context: MergeContext
  readonly #rules: EngineRules
  readonly #reader: OperandReader
  readonly #aggregator: Aggregator
  /** The sorters of a plan without grouping. */
  #rowSorters: readonly Sorter[] = []

  constructor(plan: MergePlan, columns: readonly MergedColumn[], context: MergeContext) {
    this.#plan = plan
    this.#context = context
    this.#rules = rulesOf(context.flavor)
    this.#reader = new OperandReader(columns, plan.hidden, context)
    this.#aggregator = new Aggregator(this.#reader, plan, this.#rules)
    if (!plan.grouping) this.#rowSorters = this.#sorters()
  }

  /** Empty unless the rows are compared by an enum or a collation of PostgreSQL. */
  rankings(rows: readonly RawRow[]): Ranking[] {
    const [first] = rows
    if (this.#rules.textOrder !== 'ranks' || !first) return []
    const reader = this.#reader

    const rankings: Ranking[] = []
    for (const [operand, purpose] of comparedOperandsOf(this.#plan)) {
      const { type } = reader.column(operand.value)
      const [, helper] = reader.cell(first, operand)
      const order = sourceOrderOf(type, operand, helper, purpose, this.#context)
      if (!order) continue

      const texts = rows.map((row) => reader.value(row, operand.value)).filter((text) => text !== null)
      const values = new Set(texts.map((text) => rankedText(text as string, type)))
      rankings.push({ operand, order, values: [...values] })
    }
    return rankings
  }

  /** `ranks` has the rank of each value of the ranking. Keys from before this call cannot be compared with later ones. */
  setRanks({ operand, order, values }: Ranking, ranks: readonly number[]): void {
    const byValue = new Map(values.map((value, at) => [value, ranks[at]!]))
    this.#reader.ranks.set(operand, { order, byValue })
    if (!this.#plan.grouping) this.#rowSorters = this.#sorters()
  }

  /** The whole result of a plan without grouping. */
  merge(rows: readonly RawRow[]): readonly RawRow[] {
    if (this.#plan.order.length === 0) return this.#page(rows)
    const sorted = rows.map((row) => this.keyed(row)).sort((a, b) => this.compare(a, b))
    return this.#page(sorted).map(({ row }) => row)
  }

  /** A row of a plan without grouping, with its sort keys. */
  keyed(row: RawRow): KeyedRow {
    return {
      row,
      keys: this.#rowSorters.map(({ term, keyOf }) => keyOf(this.#reader.cell(row, term.operand))),
    }
  }

  /** Negative if `a` comes first in the result, and 0 if ORDER BY leaves that open. */
  compare(a: Pick<KeyedRow, 'keys'>, b: Pick<KeyedRow, 'keys'>): number {
    const { order } = this.#plan
    for (let at = 0; at < order.length; at++) {
      const keyA = a.keys[at] as SortKey
      const keyB = b.keys[at] as SortKey
      if (keyA === keyB) continue

      // The place of NULL does not depend on the direction.
      const { isDescending, nullsFirst } = order[at] as OrderKey
      if (keyA === null) return nullsFirst ? -1 : 1
      if (keyB === null) return nullsFirst ? 1 : -1

      const difference = compareKeys(keyA, keyB)
      if (difference !== 0) return isDescending ? -difference : difference
    }
    return 0
  }

  /** The groups of a plan with grouping, without those that its simple HAVING rejects. */
  groups(rows: readonly RawRow[]): Group[] {
    const { keys, outputs, having } = this.#grouping()

    // `count(distinct …)` adds a GROUP BY to the statement of the shards, so empty shards return no row.
    const lacksConstant = keys.length === 0 && rows.length === 0 && outputs.includes(undefined)
    if (lacksConstant)
      throw dalError(
        'DAL_MERGE_UNSUPPORTED',
        'a constant beside count(distinct) has no value when no shard has a row; leave the constant out',
      )

    // Aggregates without GROUP BY have one group, even if it is empty.
    const groups = keys.length === 0 ? [rows] : this.#groupedBy(keys, rows)
    return having ? groups.filter((group) => this.#aggregator.holds(having, group) === true) : groups
  }

  /** The inputs of the computation for these groups. */
  inputs(groups: readonly Group[]): InputColumn[] {
    const inputs = this.#grouping().computation?.inputs ?? []
    return inputs.map((input) => this.#aggregator.inputColumn(input, groups))
  }

  /** The groups of the result, in their order. `computed` is needed if the plan filters or sorts by a computation. */
  select(groups: readonly Group[], computed?: Computed): Group[] {
    const sorters = this.#sorters(computed)
    const keysOf = (group: Group): SortKey[] =>
      sorters.map(({ term, keyOf }) => {
        const cell = this.#cellOf(term, group, computed)
        const dropsCollation = this.#rules.dropsCollationOfExtremes && term.type !== 'value'
        return keyOf(dropsCollation ? [cell[0]] : cell)
      })

    const kept = computed ? groups.filter((group) => computed.rows.has(group)) : groups
    const sorted = kept.map((group) => ({ group, keys: keysOf(group) })).sort((a, b) => this.compare(a, b))
    return this.#page(sorted).map(({ group }) => group)
  }

  /** The row of the result for a group. */
  rowOf(group: Group, computed?: Computed): RawRow {
    return this.#grouping().outputs.map((term, at) =>
      term ? this.#cellOf(term, group, computed)[0] : (group[0]?.[at] as RawValue),
    )
  }

  #grouping(): Grouping {
    const { grouping } = this.#plan
    assert(grouping !== undefined, 'only a plan with grouping has groups')
    return grouping
  }

  #groupedBy(keys: readonly Operand[], rows: readonly RawRow[]): Group[] {
    const identifiers = keys.map((operand) => {
      const keyOf = this.#reader.keyOf(operand, 'equality')
      return (row: RawRow): string => identityOf(keyOf(this.#reader.cell(row, operand)))
    })

    const groups = new Map<string, RawRow[]>()
    for (const row of rows) {
      const identity = JSON.stringify(identifiers.map((identify) => identify(row)))
      const group = groups.get(identity)
      if (group) group.push(row)
      else groups.set(identity, [row])
    }
    return [...groups.values()]
  }

  #cellOf(term: Term, group: Group, computed: Computed | undefined): Cell {
    if (term.type !== 'computed') return this.#aggregator.evaluate(term, group)
    const value = computed?.rows.get(group)?.[term.operand.value]
    assert(value !== undefined, 'a source has evaluated the computation for the group')
    return [value]
  }

  #sorters(computed?: Computed): Sorter[] {
    return this.#plan.order.map(({ term }) => {
      const { operand } = term
      if (term.type !== 'computed') return { term, keyOf: this.#reader.keyOf(operand, 'order') }

      // A computed value has no helper that would tell its collation.
      const type = computed?.types[operand.value]
      assert(type !== undefined, 'a source has evaluated the computation before the groups are sorted')
      if (isText(type))
        throw unmergeable(
          operand,
          'sorts by a text that is computed from aggregates',
          'sort in the application',
        )
      return { term, keyOf: this.#reader.keyOf(operand, 'order', type) }
    })
  }

  #page<Row>(rows: readonly Row[]): Row[] {
    const { offset, limit } = this.#plan
    return rows.slice(offset, limit === undefined ? undefined : offset + limit)
  }
}

/** The operands whose values a merge compares with each other. */
function comparedOperandsOf({ grouping, order }: MergePlan): Map<Operand, Purpose> {
  const compared = new Map<Operand, Purpose>()

  const visitTerm = (term: Term | undefined): void => {
    if (term?.type === 'min' || term?.type === 'max') compared.set(term.operand, 'order')
    else if (term?.type === 'count-distinct') compared.set(term.argument, 'equality')
    else if (term?.type === 'coalesce') visitTerm(term.aggregate)
  }
  const visitHaving = (having: Having): void => {
    if (having.type === 'compare') compared.set(having.term.operand, 'order')
    if ('term' in having) visitTerm(having.term)
    else if (having.type === 'not') visitHaving(having.operand)
    else for (const side of [having.left, having.right]) visitHaving(side)
  }

  for (const operand of grouping?.keys ?? []) compared.set(operand, 'equality')
  for (const { term } of order) {
    if (term.type !== 'computed') compared.set(term.operand, 'order')
    visitTerm(term)
  }
  for (const term of grouping?.outputs ?? []) visitTerm(term)
  for (const { term } of grouping?.computation?.inputs ?? []) visitTerm(term)
  if (grouping?.having) visitHaving(grouping.having)
  return compared
}
