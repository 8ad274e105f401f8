import { assert } from '../../../platform/base/index.ts'
import { dalError } from '../errors.ts'
import type { SortKey } from './compare-keys.ts'
import type { Operand } from './merge-plan.ts'
import type { RawRow, RawValue, ValueType } from './raw-values.ts'
import { type MergeContext, type Purpose, type Ranks, sortKeyOf } from './sort-keys.ts'

/** A column of a result, as far as a merge needs it. */
export interface MergedColumn {
  readonly type: ValueType
  /** The target of a CAST that restores the type from the text of a value. Undefined if there is none. */
  readonly castType?: string | undefined
}

/** A value, and the helper that describes its collation. */
export type Cell = readonly [value: RawValue, helper?: RawValue | undefined]

/** Reads the hidden columns in the rows of the shards, and makes their values comparable. */
export class OperandReader {
  /** The ranks that a source has given to the values of operands. */
  readonly ranks: Map<Operand, Ranks> = new Map()
  readonly #columns: readonly MergedColumn[]
  readonly #firstHidden: number
  readonly #context: MergeContext

  /** The last `hidden` of the `columns` are the hidden ones. */
  constructor(columns: readonly MergedColumn[], hidden: number, context: MergeContext) {
    this.#columns = columns
    this.#firstHidden = columns.length - hidden
    this.#context = context
  }

  column(index: number): MergedColumn {
    const column = this.#columns[this.#firstHidden + index]
    assert(column !== undefined, 'the shards return every hidden column')
    return column
  }

  value(row: RawRow, index: number): RawValue {
    return row[this.#firstHidden + index] as RawValue
  }

  cell(row: RawRow, { value, helper }: Operand): Cell {
    return [this.value(row, value), helper === undefined ? undefined : this.value(row, helper)]
  }

  /** Makes the function that gives the key of a cell, under the current ranks. The key of NULL is null. */
  keyOf(
    operand: Operand,
    purpose: Purpose,
    type: ValueType = this.column(operand.value).type,
  ): (cell: Cell) => SortKey {
    const keyOf = sortKeyOf(type, operand, purpose, this.#context, this.ranks.get(operand))
    return ([value, helper]) => (value === null ? null : keyOf(value, helper))
  }
}

/** The refusal of a merge that only the returned types or values show to be inexact. */
export function unmergeable({ label }: Operand, problem: string, advice = 'cast its argument'): Error {
  return dalError('DAL_MERGE_UNSUPPORTED', `${label} ${problem}; ${advice}, or filter by one shard key`)
}
