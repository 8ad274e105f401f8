import { assert } from '../../../platform/base/index.ts'
import type { EngineRules } from '../engine-rules.ts'
import { compareKeys, identityOf, isNumeric, type SortKey } from './compare-keys.ts'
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
import type { Having, Input, MergePlan, Operand, Term } from './merge-plan.ts'
import { type Cell, type OperandReader, unmergeable } from './operand-reader.ts'
import type { RawRow, RawValue } from './raw-values.ts'
import { isDefaultCollation, isText } from './sort-keys.ts'

/** The rows of the shards that belong to one row of the result. */
export type Group = readonly RawRow[]

/** Combines the partial aggregates of a group into the values that one database would have, in the same raw form. */
export class Aggregator {
  readonly #reader: OperandReader
  readonly #unrounded: MergePlan['unrounded']
  readonly #rules: EngineRules

  constructor(reader: OperandReader, { unrounded }: MergePlan, rules: EngineRules) {
    this.#reader = reader
    this.#unrounded = unrounded
    this.#rules = rules
  }

  /** The value of a term that is not `computed`. */
  evaluate(term: Term, group: Group): Cell {
    assert(term.type !== 'computed', 'only a source evaluates a computed term')
    const { operand } = term
    switch (term.type) {
      case 'value':
        return this.#cellOfAnyRow(operand, group)
      case 'count':
        return [this.#sum(group, operand.value, operand) ?? this.#rawInteger(0)]
      case 'sum':
        return [this.#sum(group, operand.value, operand)]
      case 'avg':
        return [this.#average(term, group)]
      case 'count-distinct':
        return [this.#countDistinct(term.argument, group)]
      case 'min':
      case 'max':
        return this.#extreme(term.type, operand, group)
      case 'coalesce': {
        const [value] = this.evaluate(term.aggregate, group)
        if (this.#reader.column(operand.value).type === 'text') throw unmergeable(operand, 'is not a number')
        // If the aggregate is NULL, every shard has returned the constant, with the type of the whole expression.
        return value === null ? this.#cellOfAnyRow(operand, group) : [value]
      }
    }
  }

  /** Evaluates a condition in SQL's three-valued logic, where null is unknown. */
  holds(condition: Having, group: Group): boolean | null {
    switch (condition.type) {
      case 'null':
        return this.evaluate(condition.term, group)[0] === null
      case 'compare':
        return this.#compare(condition, group)
      case 'not': {
        const inner = this.holds(condition.operand, group)
        return inner === null ? null : !inner
      }
      case 'and':
      case 'or': {
        // One true side decides an OR, and one false side an AND, even if the other is unknown.
        const decisive = condition.type === 'or'
        const sides = [this.holds(condition.left, group), this.holds(condition.right, group)]
        if (sides.includes(decisive)) return decisive
        return sides.includes(null) ? null : !decisive
      }
    }
  }

  /** The values of an input of the computation. Fails if they could not be sent to a source with their type and collation. */
  inputColumn(input: Input, groups: readonly Group[]): InputColumn {
    const { term } = input
    const { operand } = term
    const refusal = (): Error =>
      unmergeable(operand, 'combines aggregates with a value whose type or collation would be lost')

    if (this.#rules.hasDynamicTypes) {
      const values = groups.map((group) => this.#withStorageClass(input, group))
      // The text of a column would lose its collation and its affinity. That of an aggregate has neither.
      const isTextOrBlob = (value: RawValue): boolean =>
        typeof value === 'string' || value instanceof Uint8Array
      if (term.type === 'value' && values.some(isTextOrBlob)) throw refusal()
      return { castType: input.hasAffinity ? 'numeric' : undefined, values }
    }

    const cells = groups.map((group) => this.evaluate(term, group))
    const { type, castType } = this.#reader.column(operand.value)
    const hasOwnCollation =
      isText(type) && cells.some(([value, helper]) => value !== null && !isDefaultCollation(helper))
    if (castType === undefined || operand.enumType !== undefined || hasOwnCollation) throw refusal()
    return { castType, values: cells.map(([value]) => value) }
  }

  /** SQLite: the value of an input as a `bigint` if it is an integer, and as a `number` if it is a real. */
  #withStorageClass({ term, isReal }: Input, group: Group): RawValue {
    const [value] = this.evaluate(term, group)
    if (typeof value !== 'number' || !Number.isInteger(value) || isReal === undefined) return value

    // One real part makes a sum a real. Any other value has the class that it has in the row from which it comes.
    const isTotal = term.type === 'sum' || term.type === 'avg'
    const reader = this.#reader
    const makesReal = (row: RawRow): boolean =>
      reader.value(row, isReal) === 1 && (isTotal || reader.value(row, term.operand.value) === value)
    return group.some(makesReal) ? value : BigInt(value)
  }

  #cellOfAnyRow(operand: Operand, [row]: Group): Cell {
    return row ? this.#reader.cell(row, operand) : [null]
  }

  #extreme(type: 'min' | 'max', operand: Operand, group: Group): Cell {
    const keyOf = this.#reader.keyOf(operand, 'order')
    const cells = group.map((row) => this.#reader.cell(row, operand)).filter(([value]) => value !== null)
    if (cells.length === 0) return [null]

    // Only NULL has the key null. A single value is not compared, and so needs no key.
    const presentKeyOf = keyOf as (cell: Cell) => NonNullable<SortKey>
    const sign = type === 'min' ? 1 : -1
    return cells.reduce((best, cell) =>
      sign * compareKeys(presentKeyOf(cell), presentKeyOf(best)) < 0 ? cell : best,
    )
  }

  /** The shards have grouped by the argument, so the group has a row for each of its values in each shard. */
  #countDistinct(argument: Operand, group: Group): RawValue {
    const keyOf = this.#reader.keyOf(argument, 'equality')
    const keys = group.map((row) => keyOf(this.#reader.cell(row, argument))).filter((key) => key !== null)
    return this.#rawInteger(new Set(keys.map(identityOf)).size)
  }

  /** Adds the values of a hidden column. The sum of no values is NULL. `operand` names the expression in errors. */
  #sum(group: Group, column: number, operand: Operand): RawValue {
    const { type } = this.#reader.column(column)
    if (!['integer', 'decimal', 'double', 'dynamic'].includes(type))
      throw unmergeable(operand, 'adds values that are neither integers, decimals nor doubles')

    const values = group.map((row) => this.#reader.value(row, column)).filter((value) => value !== null)
    if (values.length === 0) return null
    if (type === 'dynamic') return sumOfDynamic(values, operand)
    if (type === 'double') return String(sumOfDoubles(values))

    if (type === 'decimal' && group.some((row) => this.#hasRounded(row, column)))
      throw unmergeable(operand, 'adds quotients, whose sum each shard has rounded')

    // PostgreSQL's numeric can also be NaN or an infinity, and then so is the sum.
    const decimals = values.map((value) => parseDecimal(value as string))
    const areFinite = decimals.every((decimal) => decimal !== undefined)
    return areFinite ? formatDecimal(decimals.reduce(addDecimals)) : String(sumOfDoubles(values))
  }

  /** True if a shard's sum had more digits than the shard has returned: see quotients.ts. */
  #hasRounded(row: RawRow, column: number): boolean {
    const unroundedColumn = this.#unrounded.get(column)
    const sum = this.#reader.value(row, column)
    if (unroundedColumn === undefined || sum === null) return false
    return compareDecimals(finiteDecimal(sum), finiteDecimal(this.#reader.value(row, unroundedColumn))) !== 0
  }

  #average({ operand, sum, count }: Term & { type: 'avg' }, group: Group): RawValue {
    const total = this.#sum(group, sum, operand)
    const rows = Number(this.#sum(group, count, operand))
    if (rows === 0) return null

    const { type } = this.#reader.column(operand.value)
    if (type === 'dynamic') return Number(total) / rows
    const exact = type === 'decimal' ? parseDecimal(total as string) : undefined
    if (!exact) return String(Number(total) / rows)

    if (this.#rules.averageDigits === 'significant-digits')
      return formatDecimal(postgresAverage(exact, BigInt(rows)))
    // The scale depends on the argument and on `div_precision_increment`. The average of any shard shows it.
    const averages = group.map((row) => this.#reader.value(row, operand.value))
    const { scale } = finiteDecimal(averages.find((average) => average !== null))
    return formatDecimal(mysqlAverage(exact, BigInt(rows), scale))
  }

  #compare({ term, operator, constant }: Having & { type: 'compare' }, group: Group): boolean | null {
    const { operand } = term
    const key = this.#reader.keyOf(operand, 'order')(this.evaluate(term, group))
    if (key === null) return null

    // The keys of times and of ranked texts are numbers too, but not ones that a constant could mean.
    const isTime = this.#reader.column(operand.value).type === 'timestamp'
    if (!isNumeric(key) || isTime || this.#reader.ranks.has(operand))
      throw unmergeable(operand, 'compares a number with a value that is none')

    const difference = compareKeys(key, constant)
    if (operator === '!=' || operator === '<>') return difference !== 0
    if (difference === 0) return operator.includes('=')
    return operator.includes(difference < 0 ? '<' : '>')
  }

  /** An integer as the engine would return it. */
  #rawInteger(value: number): RawValue {
    return this.#rules.hasDynamicTypes ? value : String(value)
  }
}

/** SQLite: a sum of integers is exact, and fails on an overflow. With a real among the values it is a real. */
function sumOfDynamic(values: readonly RawValue[], operand: Operand): RawValue {
  const areIntegers = values.every((value) => typeof value === 'bigint' || Number.isSafeInteger(value))
  if (!areIntegers) return sumOfDoubles(values)

  const sum = values.reduce<bigint>((total, value) => total + BigInt(value as number | bigint), 0n)
  if (sum !== BigInt.asIntN(64, sum)) throw unmergeable(operand, 'overflows a 64-bit integer')
  return Number.isSafeInteger(Number(sum)) ? Number(sum) : sum
}

function sumOfDoubles(values: readonly RawValue[]): number {
  return values.reduce<number>((sum, value) => sum + Number(value), 0)
}

/** A decimal of MySQL, which has no NaN and no infinities. */
function finiteDecimal(raw: RawValue | undefined): Decimal {
  const decimal = parseDecimal(String(raw))
  assert(decimal !== undefined, 'the server prints a decimal as digits')
  return decimal
}
