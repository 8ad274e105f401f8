import {
  addDecimals,
  type Decimal,
  formatDecimal,
  mysqlAverage,
  parseDecimal,
  postgresAverage,
} from './decimal.ts'
import { dalError } from './errors.ts'
import type { Grouping, Having, MergePlan, Term } from './merge-plan.ts'
import {
  compareKeys,
  identityOf,
  isNumeric,
  type MergeContext,
  type Operand,
  type RawRow,
  type RawValue,
  type SortKey,
  sortKeyOf,
  type ValueType,
} from './sort-keys.ts'

/** A row with the keys by which it sorts. */
export interface KeyedRow {
  readonly row: RawRow
  readonly keys: readonly SortKey[]
}

/** The value of a term, and the helper that belongs to it. */
type Cell = readonly [value: RawValue, helper?: RawValue | undefined]

/** Combines the rows that the shards returned for `plan.node`. The merged rows still have their hidden columns. */
export class Merger {
  readonly #plan: MergePlan
  readonly #types: readonly ValueType[]
  /** The index of the first hidden column. */
  readonly #base: number
  readonly #context: MergeContext
  readonly #orderKeys: readonly ((cell: Cell) => SortKey)[]

  constructor(plan: MergePlan, types: readonly ValueType[], context: MergeContext) {
    this.#plan = plan
    this.#types = types
    this.#base = types.length - plan.hidden
    this.#context = context
    this.#orderKeys = plan.order.map(({ term }) => this.#keyOf(term.operand, 'order'))
  }

  /** The whole result from all rows. */
  merge(rows: readonly RawRow[]): readonly RawRow[] {
    const { grouping, order, offset, limit } = this.#plan
    const end = limit === undefined ? undefined : offset + limit
    if (!grouping && order.length === 0) return rows.slice(offset, end)
    const keyed = grouping ? this.#mergeGroups(rows, grouping) : rows.map((row) => this.keyed(row))
    return keyed
      .sort((a, b) => this.compare(a, b))
      .slice(offset, end)
      .map(({ row }) => row)
  }

  /** For a plan without grouping. */
  keyed(row: RawRow): KeyedRow {
    return {
      row,
      keys: this.#plan.order.map(({ term }, at) => this.#orderKeys[at]!(this.#cell(row, term.operand))),
    }
  }

  compare(a: KeyedRow, b: KeyedRow): number {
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

  #mergeGroups(rows: readonly RawRow[], { keys, outputs, having }: Grouping): KeyedRow[] {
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
    const kept = [...groups.values()].filter((group) => !having || this.#holds(having, group) === true)
    return kept.map((group) => ({
      row: outputs.map((term, at) => (term ? this.#evaluate(term, group)[0] : (group[0]![at] as RawValue))),
      keys: this.#plan.order.map(({ term }, at) => {
        const cell = this.#evaluate(term, group)
        // The result of SQLite's min() and max() does not keep the collation of their argument.
        const losesCollation = this.#context.flavor === 'sqlite' && term.type !== 'value'
        return this.#orderKeys[at]!(losesCollation ? [cell[0]] : cell)
      }),
    }))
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
    if (!isNumeric(key) || this.#typeOf(term.operand.value) === 'timestamp')
      throw unmergeable(term.operand, 'compares a number with a value that is none')
    const difference = compareKeys(key, constant)
    if (operator === '!=' || operator === '<>') return difference !== 0
    return operator.includes(difference < 0 ? '<' : difference > 0 ? '>' : '=')
  }

  #keyOf(operand: Operand, purpose: 'order' | 'equality'): (cell: Cell) => SortKey {
    const keyOf = sortKeyOf(this.#typeOf(operand.value), operand, purpose, this.#context)
    return ([value, helper]) => (value === null ? null : keyOf(value, helper))
  }

  #cell(row: RawRow, { value, helper }: Operand): Cell {
    return [row[this.#base + value] as RawValue, helper === undefined ? undefined : row[this.#base + helper]]
  }

  #typeOf(column: number): ValueType {
    return this.#types[this.#base + column]!
  }

  #integer(value: number): RawValue {
    return this.#context.flavor === 'sqlite' ? value : String(value)
  }
}

function unmergeable({ label }: Operand, problem: string): Error {
  return dalError(
    'DAL_MERGE_UNSUPPORTED',
    `${label} ${problem}; cast its argument, or filter by one shard key`,
  )
}
