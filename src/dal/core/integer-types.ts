import type * as K from 'kysely'
import { is, type Node } from './ast.ts'
import { codeOf } from './raw-sql.ts'

/** The width of each integer type of PostgreSQL and MySQL. */
const BITS: ReadonlyMap<string, bigint> = new Map([
  ['tinyint', 8n],
  ['smallint', 16n],
  ['int2', 16n],
  ['mediumint', 24n],
  ['int', 32n],
  ['integer', 32n],
  ['int4', 32n],
  ['bigint', 64n],
  ['int8', 64n],
])
/** MySQL may print a display width. Its `tinyint(1)` is a boolean. */
const TYPE = /^(?!tinyint\(1\)$)(\w+)(?:\(\d+\))?(\s+unsigned)?$/

/** The values of an integer type, with both bounds included. */
export interface IntegerRange {
  readonly min: bigint
  readonly max: bigint
}

export interface IntegerChange extends IntegerRange {
  readonly column: string
}

/** Undefined for any other type, and for one that is followed by more, such as PostgreSQL's `using`. */
export function integerRangeOf(type: string): IntegerRange | undefined {
  const [, name = '', unsigned] = TYPE.exec(type.trim().toLowerCase()) ?? []
  const bits = BITS.get(name)
  if (bits === undefined) return undefined

  const min = unsigned ? 0n : -(1n << (bits - 1n))
  return { min, max: min + (1n << bits) - 1n }
}

/** Undefined unless the node gives an existing column an integer type, without computing new values for it. */
export function integerChangeOf(node: Node): IntegerChange | undefined {
  if (is(node, 'AlterColumnNode')) return node.dataType && changeOf(node.column, textOf(node.dataType))
  if (node.kind !== 'ModifyColumnNode') return undefined

  const {
    column,
    dataType,
    unsigned,
    frontModifiers = [],
    endModifiers = [],
  } = (node as K.ModifyColumnNode).column
  // A modifier in raw SQL could make the column a generated one, or change its range.
  const modifiers = [...frontModifiers, ...endModifiers].map(textOf)
  if (modifiers.some((text) => /\b(?:as|unsigned|zerofill)\b/i.test(text))) return undefined
  return changeOf(column, `${textOf(dataType)}${unsigned ? ' unsigned' : ''}`)
}

function changeOf({ column }: K.ColumnNode, type: string): IntegerChange | undefined {
  const range = integerRangeOf(type)
  return range && { ...range, column: column.name }
}

function textOf(node: Node): string {
  return is(node, 'RawNode') ? codeOf(node) : ((node as K.DataTypeNode).dataType ?? '')
}
