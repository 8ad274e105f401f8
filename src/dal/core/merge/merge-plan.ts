// The description of a merge, which planner.ts makes and merger.ts executes.
//
// The planner appends hidden columns to the select list of a statement. They carry all that the merge needs from a shard:
// sort keys, group keys and partial aggregates. Every column index in a plan counts from the first hidden column.
import type * as K from 'kysely'
import type { Node } from '../ast.ts'
import type { ColumnInfo } from '../catalog.ts'

/** An expression that the shards return as a hidden column. */
export interface Operand {
  /** The column that has the value. */
  readonly value: number
  /** The column that describes the collation of a text value: see `collationHelper` in hidden-columns.ts. */
  readonly helper?: number | undefined
  /** The type of a column that is declared as an enum. */
  readonly enumType?: string | undefined
  /** The clause and expression, for error messages. */
  readonly label: string
}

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

/** An aggregate or a group key that a computation uses. */
export interface Input {
  readonly term: Term
  /** SQLite: the hidden column that tells whether the value of a shard is a real. A `number` does not show that. */
  readonly isReal?: number
  /** SQLite: the value has the affinity of a column or a cast, and so converts a text with which it is compared. */
  readonly hasAffinity?: boolean
}

/** The expressions around aggregates, which one source evaluates: see computation.ts. */
export interface Computation {
  readonly inputs: readonly Input[]
  /** The expressions of the select list and of ORDER BY, with a placeholder for each input. */
  readonly expressions: readonly Node[]
  /** The HAVING condition in the same form, unless the merge evaluates it itself. */
  readonly condition: Node | undefined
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

export interface TableColumn {
  readonly table: string
  readonly column: ColumnInfo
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
  readonly enums: readonly TableColumn[]
  /** MySQL: for each hidden sum that may add quotients, the hidden column that has all its digits. See quotients.ts. */
  readonly unrounded: ReadonlyMap<number, number>
}

/** The alias of a hidden column. */
export function hiddenName(index: number): string {
  return `fenbu_${index}`
}
