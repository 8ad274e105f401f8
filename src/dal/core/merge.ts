import type { InputColumn } from './computation.ts'
import {
  addDecimals,
  compareDecimals,
  type Decimal,
  formatDecimal,
  mysqlAverage,
  parseDecimal,
  postgresAverage,
} from './decimal.ts'
import { dalError } from './errors.ts'
import type { Having, Input, MergePlan, Term } from './merge-plan.ts'
import {
  compareKeys,
  identityOf,
  isDefaultCollation,
  isNumeric,
  type MergeContext,
  type Operand,
  type Purpose,
  type Ranks,
  type RawRow,
  type RawValue,
  rankedText,
  type SortKey,
  type SourceOrder,
  sortKeyOf,
  sourceOrderOf,
  type ValueType,
} from './sort-keys.ts'

/** A row with the keys by which it sorts. */
export interface KeyedRow {
  readonly row: RawRow
  readonly keys: readonly SortKey[]
}

/** A column of a result, as far as a merge needs it. */
export interface MergedColumn {
  readonly type: ValueType
  readonly castType?: string | undefined
}

/** The rows of the shards that belong to one row of the result. */
export type Group = readonly RawRow[]

/** The values of the computed expressions. */
export interface Computed {
  readonly types: readonly ValueType[]
  /** It lacks the groups that the condition rejects. */
  readonly rows: ReadonlyMap<Group, RawRow>
}

/** Distinct values that a source must put in order before they can be compared. */
export interface Ranking {
  readonly operand: Operand
  readonly order: SourceOrder
  readonly values: readonly string[]
}

/** The value of a term, and the helper that belongs to it. */
type Cell = readonly [value: RawValue, helper?: RawValue | undefined]

/**
 * Combines the rows that the shards returned for `plan.node`. The merged rows may still have their hidden columns. Before it
 * compares rows, the caller must answer their `rankings` with `setRanks`.
 */
export class Merger {
  readonly #plan: MergePlan
  readonly #columns: readonly MergedColumn[]
  /** The index of the first hidden column. */
  readonly #base: number
  readonly #context: MergeContext
  readonly #ranks = new Map<Operand, Ranks>()
  #orderKeys: readonly ((cell: Cell) => SortKey)[] | undefined

  constructor(plan: MergePlan, columns: readonly MergedColumn[], context: MergeContext) {
    this.#plan = plan
    this.#columns = columns
    this.#base = columns.length - plan.hidden
    this.#context = context
    if (!plan.grouping) this.#orderKeys = this.#orderKeysOf([])
  }

  /** Empty unless the rows are compared by an enum or a collation of PostgreSQL. */
  rankings(rows: readonly RawRow[]): Ranking[] {
    if (this.#context.flavor !== 'postgres' || rows.length === 0) return []
    return comparedIn(this.#plan).flatMap(([operand, purpose]) => {
      const type = this.#typeOf(operand.value)
      const order = sourceOrderOf(type, operand, this.#cell(rows[0]!, operand)[1], purpose, this.#context)
      if (!order) return []
      const texts = rows.map((row) => row[this.#base + operand.value]).filter((text) => text !== null)
      return { operand, order, values: [...new Set(texts.map((text) => rankedText(text as string, type)))] }
    })
  }

  /** Keys from before this call cannot be compared with later ones. */
  setRanks({ operand, order, values }: Ranking, ranks: readonly number[]): void {
    this.#ranks.set(operand, { order, byValue: new Map(values.map((value, at) => [value, ranks[at]!])) })
    if (!this.#plan.grouping) this.#orderKeys = this.#orderKeysOf([])
  }

  /** The whole result of a plan without grouping. */
  merge(rows: readonly RawRow[]): readonly RawRow[] {
    if (this.#plan.order.length === 0) return this.#page(rows)
    const keyed = rows.map((row) => this.keyed(row))
    return this.#page(keyed.sort((a, b) => this.compare(a, b))).map(({ row }) => row)
  }

  /** For a plan without grouping. */
  keyed(row: RawRow): KeyedRow {
    return {
      row,
      keys: this.#plan.order.map(({ term }, at) => this.#orderKeys![at]!(this.#cell(row, term.operand))),
    }
  }

  compare(a: Pick<KeyedRow, 'keys'>, b: Pick<KeyedRow, 'keys'>): number {
    const { order } = this.#plan
    for (let at = 0; at < order.length; at++) {
      const x = a.keys[at] as SortKey
      const y = b.keys[at] as SortKey
      if (x === y) continue
      const { isDescending, nullsFirst } = order[at]!
      if (x === null || y === null) return (x === null) === nullsFirst ? -1 : 1
      const difference = compareKeys(x, y)
      if (difference !== 0) return isDescending ? -difference : difference
    }
    return 0
  }

  /** The groups of a plan with grouping, without those that its simple HAVING rejects. */
  groups(rows: readonly RawRow[]): Group[] {
    const { keys, outputs, having } = this.#plan.grouping!
    const keysOf = keys.map((operand) => this.#keyOf(operand, 'equality'))
    const groups = new Map<string, RawRow[]>(keys.length === 0 ? [['[]', []]] : [])
    for (const row of rows) {
      const identity = JSON.stringify(
        keys.map((operand, at) => identityOf(keysOf[at]!(this.#cell(row, operand)))),
      )
      if (!groups.has(identity)) groups.set(identity, [])
      groups.get(identity)!.push(row)
    }
    if (rows.length === 0 && keys.length === 0 && outputs.includes(undefined))
      throw dalError(
        'DAL_MERGE_UNSUPPORTED',
        'a constant beside count(distinct) has no value when no shard has a row; leave the constant out',
      )
    return [...groups.values()].filter((group) => !having || this.#holds(having, group) === true)
  }

  /** The inputs of the computation. Fails if one could not be sent back with its type. */
  inputs(groups: readonly Group[]): InputColumn[] {
    return this.#plan.grouping!.computation!.inputs.map((input) => {
      const { operand } = input.term
      const cells = groups.map((group) => this.#evaluate(input.term, group))
      const refusal = (): Error =>
        unmergeable(operand, 'combines aggregates with a value whose type or collation would be lost')
      if (this.#context.flavor === 'sqlite') {
        const values = cells.map(([value], at) => this.#withStorageClass(value, input, groups[at]!))
        const isText = (value: RawValue): boolean => typeof value === 'string' || value instanceof Uint8Array
        if (input.term.type === 'value' && values.some(isText)) throw refusal()
        return { castType: input.hasAffinity ? 'numeric' : undefined, values }
      }
      const { type, castType } = this.#columns[this.#base + operand.value]!
      const isCollated =
        type.endsWith('text') &&
        cells.some(([value, helper]) => value !== null && !isDefaultCollation(helper))
      if (castType === undefined || operand.enumType !== undefined || isCollated) throw refusal()
      return { castType, values: cells.map(([value]) => value) }
    })
  }

  /** The groups of the result, in their order. `computed` is needed if the plan filters or sorts by a computation. */
  select(groups: readonly Group[], computed?: Computed): Group[] {
    const orderKeys = this.#orderKeysOf(computed?.types ?? [])
    const keysOf = (group: Group): SortKey[] =>
      this.#plan.order.map(({ term }, at) => {
        const cell = this.#cellOf(term, group, computed)
        // The result of SQLite's min() and max() does not keep the collation of their argument.
        const losesCollation = this.#context.flavor === 'sqlite' && term.type !== 'value'
        return orderKeys[at]!(losesCollation ? [cell[0]] : cell)
      })
    const kept = computed ? groups.filter((group) => computed.rows.has(group)) : groups
    const keyed = kept.map((group) => ({ group, keys: keysOf(group) }))
    return this.#page(keyed.sort((a, b) => this.compare(a, b))).map(({ group }) => group)
  }

  rowOf(group: Group, computed?: Computed): RawRow {
    return this.#plan.grouping!.outputs.map((term, at) =>
      term ? this.#cellOf(term, group, computed)[0] : (group[0]![at] as RawValue),
    )
  }

  #cellOf(term: Term, group: Group, computed: Computed | undefined): Cell {
    if (term.type !== 'computed') return this.#evaluate(term, group)
    return [computed!.rows.get(group)![term.operand.value] as RawValue]
  }

  #page<Row>(rows: readonly Row[]): Row[] {
    const { offset, limit } = this.#plan
    return rows.slice(offset, limit === undefined ? undefined : offset + limit)
  }

  #orderKeysOf(computedTypes: readonly ValueType[]): ((cell: Cell) => SortKey)[] {
    return this.#plan.order.map(({ term: { type: kind, operand } }) => {
      if (kind !== 'computed') return this.#keyOf(operand, 'order')
      const type = computedTypes[operand.value]!
      if (type.endsWith('text'))
        throw unmergeable(operand, 'sorts by a text that is computed from aggregates')
      return this.#keyOf(operand, 'order', type)
    })
  }

  /** SQLite: an integer as a `bigint`, and a real as a `number`. */
  #withStorageClass(value: RawValue, { term, isReal }: Input, group: Group): RawValue {
    if (typeof value !== 'number' || !Number.isInteger(value)) return value
    const isRealIn = (row: RawRow): boolean =>
      row[this.#base + isReal!] === 1 &&
      (term.type === 'sum' || term.type === 'avg' || this.#cell(row, term.operand)[0] === value)
    return group.some(isRealIn) ? value : BigInt(value)
  }

  #evaluate(term: Term, group: readonly RawRow[]): Cell {
    const { operand } = term
    switch (term.type) {
      case 'value':
        return group[0] ? this.#cell(group[0], operand) : [null]
      case 'count':
        return [this.#sum(group, operand.value, operand) ?? this.#integer(0)]
      case 'sum':
        return [this.#sum(group, operand.value, operand)]
      case 'avg':
        return [this.#average(term, group)]
      case 'count-distinct': {
        const keyOf = this.#keyOf(term.argument, 'equality')
        const keys = group.map((row) => keyOf(this.#cell(row, term.argument))).filter((key) => key !== null)
        return [this.#integer(new Set(keys.map(identityOf)).size)]
      }
      case 'coalesce': {
        const [value] = this.#evaluate(term.aggregate, group)
        if (this.#typeOf(operand.value) === 'text') throw unmergeable(operand, 'is not a number')
        return value === null ? this.#cell(group[0]!, operand) : [value]
      }
      default: {
        const keyOf = this.#keyOf(operand, 'order')
        const sign = term.type === 'min' ? 1 : -1
        const cells = group.map((row) => this.#cell(row, operand)).filter(([value]) => value !== null)
        const better = (best: Cell, cell: Cell): Cell =>
          sign * compareKeys(keyOf(cell)!, keyOf(best)!) < 0 ? cell : best
        return cells.length === 0 ? [null] : cells.reduce(better)
      }
    }
  }

  #sum(group: readonly RawRow[], column: number, operand: Operand): RawValue {
    const type = this.#typeOf(column)
    if (!['integer', 'decimal', 'double', 'dynamic'].includes(type))
      throw unmergeable(operand, 'adds values that are neither integers, decimals nor doubles')
    const values = group.map((row) => row[this.#base + column] as RawValue).filter((value) => value !== null)
    if (values.length === 0) return null
    if (type === 'decimal' && group.some((row) => this.#isRounded(row, column)))
      throw unmergeable(operand, 'adds quotients, whose sum each shard has rounded')
    const inexact = (): number => values.reduce<number>((sum, value) => sum + Number(value), 0)
    if (type === 'dynamic') {
      if (!values.every((value) => typeof value === 'bigint' || Number.isSafeInteger(value))) return inexact()
      const sum = values.reduce<bigint>((total, value) => total + BigInt(value as number), 0n)
      if (sum !== BigInt.asIntN(64, sum)) throw unmergeable(operand, 'overflows a 64-bit integer')
      return Number.isSafeInteger(Number(sum)) ? Number(sum) : sum
    }
    const decimals = type === 'double' ? [undefined] : values.map((value) => parseDecimal(value as string))
    return decimals.includes(undefined)
      ? String(inexact())
      : formatDecimal((decimals as Decimal[]).reduce(addDecimals))
  }

  #isRounded(row: RawRow, column: number): boolean {
    const unrounded = this.#plan.unrounded.get(column)
    if (unrounded === undefined || row[this.#base + column] === null) return false
    const [sum, exact] = [column, unrounded].map((at) => parseDecimal(row[this.#base + at] as string)!)
    return compareDecimals(sum!, exact!) !== 0
  }

  #average({ operand, sum, count }: Term & { type: 'avg' }, group: readonly RawRow[]): RawValue {
    const [total, rows] = [this.#sum(group, sum, operand), Number(this.#sum(group, count, operand))]
    if (rows === 0) return null
    const type = this.#typeOf(operand.value)
    if (type === 'dynamic') return Number(total) / rows
    const exact = type === 'decimal' ? parseDecimal(total as string) : undefined
    if (!exact) return String(Number(total) / rows)
    if (this.#context.flavor === 'postgres') return formatDecimal(postgresAverage(exact, BigInt(rows)))
    const [sample] = group.map((row) => this.#cell(row, operand)).find(([value]) => value !== null)!
    return formatDecimal(mysqlAverage(exact, BigInt(rows), parseDecimal(sample as string)!.scale))
  }

  /** SQL's three-valued logic: null is unknown. */
  #holds(condition: Having, group: readonly RawRow[]): boolean | null {
    if (condition.type === 'not') {
      const inner = this.#holds(condition.operand, group)
      return inner === null ? null : !inner
    }
    if (condition.type === 'null') return this.#evaluate(condition.term, group)[0] === null
    if (condition.type !== 'compare') {
      const sides = [this.#holds(condition.left, group), this.#holds(condition.right, group)]
      const decisive = condition.type === 'or'
      return sides.includes(decisive) ? decisive : sides.includes(null) ? null : !decisive
    }
    const { term, operator, constant } = condition
    const key = this.#keyOf(term.operand, 'order')(this.#evaluate(term, group))
    if (key === null) return null
    if (!isNumeric(key) || this.#typeOf(term.operand.value) === 'timestamp' || this.#ranks.has(term.operand))
      throw unmergeable(term.operand, 'compares a number with a value that is none')
    const difference = compareKeys(key, constant)
    if (operator === '!=' || operator === '<>') return difference !== 0
    return operator.includes(difference < 0 ? '<' : difference > 0 ? '>' : '=')
  }

  #keyOf(operand: Operand, purpose: Purpose, type = this.#typeOf(operand.value)): (cell: Cell) => SortKey {
    const keyOf = sortKeyOf(type, operand, purpose, this.#context, this.#ranks.get(operand))
    return ([value, helper]) => (value === null ? null : keyOf(value, helper))
  }

  #cell(row: RawRow, { value, helper }: Operand): Cell {
    return [row[this.#base + value] as RawValue, helper === undefined ? undefined : row[this.#base + helper]]
  }

  #typeOf(column: number): ValueType {
    return this.#columns[this.#base + column]!.type
  }

  #integer(value: number): RawValue {
    return this.#context.flavor === 'sqlite' ? value : String(value)
  }
}

/** The operands whose values a merge compares with each other. */
function comparedIn({ grouping, order }: MergePlan): (readonly [Operand, Purpose])[] {
  const compared = new Map<Operand, Purpose>(grouping?.keys.map((operand) => [operand, 'equality']))
  const visit = (term: Term | undefined): void => {
    if (term?.type === 'min' || term?.type === 'max') compared.set(term.operand, 'order')
    else if (term?.type === 'count-distinct') compared.set(term.argument, 'equality')
    else if (term?.type === 'coalesce') visit(term.aggregate)
  }
  const visitHaving = (having: Having): void => {
    if (having.type === 'not') visitHaving(having.operand)
    else if ('left' in having) [having.left, having.right].forEach(visitHaving)
    else if (having.type === 'null') visit(having.term)
    else {
      compared.set(having.term.operand, 'order')
      visit(having.term)
    }
  }
  for (const { term } of order) {
    if (term.type !== 'computed') compared.set(term.operand, 'order')
    visit(term)
  }
  for (const term of grouping?.outputs ?? []) visit(term)
  for (const { term } of grouping?.computation?.inputs ?? []) visit(term)
  if (grouping?.having) visitHaving(grouping.having)
  return [...compared]
}

function unmergeable({ label }: Operand, problem: string): Error {
  return dalError(
    'DAL_MERGE_UNSUPPORTED',
    `${label} ${problem}; cast its argument, or filter by one shard key`,
  )
}
