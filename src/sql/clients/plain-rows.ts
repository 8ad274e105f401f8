import { optionError } from '../../platform/base/index.ts'
import { resultColumnsOf } from './result-columns.ts'

type Columns = readonly (string | undefined)[]

/**
 * The rows of one of fenbu's statements, as if the application's client had default settings: objects with the column names
 * of `text`, bytes as text, and integers as numbers. The client may rename columns, or return arrays or one object per table.
 * Fails with `OPTION_INVALID` if it has changed a row beyond that.
 */
export function plainRows<Row>(rows: readonly object[], text: string): readonly Row[] {
  // The same list, because `writeResultOf` may know it.
  if (rows.length === 0) return rows as readonly Row[]
  const columns = resultColumnsOf(text)
  return rows.map((row) => {
    const result: Record<string, unknown> = {}
    const named = withNames(row, columns) as Record<string, unknown>
    for (const name of Object.keys(named)) {
      const value = named[name]
      if (isParsed(value) && columns.includes(name))
        throw changedRows(`has parsed the column ${name} into an object`)
      result[name] = plain(value)
    }
    return result as Row
  })
}

/** The error for a client whose results fenbu cannot read. `how` completes "the client …". */
export function changedRows(how: string): Error {
  return optionError(
    'OPTION_INVALID',
    `the database client ${how}, so fenbu cannot read its own tables: restrict the client's transforms and type parsers to the application's columns`,
  )
}

function withNames(row: object, columns: Columns): object {
  const hasColumns = (each: object): boolean =>
    columns.every((name) => name === undefined || Object.hasOwn(each, name))
  if (hasColumns(row)) return row
  const values = Object.values(row)
  // `nestTables` of mysql2 keeps the names, but not the order.
  const merged: object = Object.assign({}, ...values.filter(isParsed))
  if (hasColumns(merged)) return merged
  if (values.length !== columns.length)
    throw changedRows(`has returned ${values.length} values for ${columns.length} columns`)
  return Object.fromEntries(values.map((value, at) => [columns[at] ?? String(at), value]))
}

/** True for an object, except for bytes and for a number such as Prisma's `Decimal`. */
function isParsed(value: unknown): boolean {
  if (typeof value !== 'object' || value === null) return false
  return !(ArrayBuffer.isView(value) || 'toFixed' in value)
}

function plain(value: unknown): unknown {
  if (typeof value === 'bigint') return Number(value)
  return ArrayBuffer.isView(value)
    ? Buffer.from(value.buffer, value.byteOffset, value.byteLength).toString()
    : (value ?? null)
}
