import type { QueryResult } from 'kysely'
import type { RawRow, RawValue, ValueType } from '../core/index.ts'

export type Decode = (raw: NonNullable<RawValue>) => unknown

export interface ResultColumn {
  readonly name: string
  readonly type: ValueType
  /** Undefined if the raw value is the JavaScript value. */
  readonly decode: Decode | undefined
  /** The target of a CAST that turns a raw value into one of the column's type again, if there is one. */
  readonly castType?: string | undefined
}

/** The result of a statement before its values are decoded. */
export interface RawResult extends Omit<QueryResult<never>, 'rows'> {
  readonly columns: readonly ResultColumn[]
  readonly rows: readonly RawRow[]
}
