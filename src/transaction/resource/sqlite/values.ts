import { isUtf8 } from 'node:buffer'
import type { SqliteConnection } from '../../../sql/connection/sqlite/index.ts'

/**
 * An SQLite value in a form that neither a driver nor JSON alters. A number is a REAL. A string starts with its type: `i` an
 * INTEGER, `r` a REAL that JSON lacks, `t` TEXT, `b` a BLOB in hex, `x` TEXT as the hex of its stored bytes.
 */
export type Value = number | string | null

/** SQL for the `Value` of an expression. Text leaves SQLite in hex, marked `u` if the file is in UTF-8. */
export function exact(expression: string): string {
  return `case typeof(${expression}) when 'integer' then 'i' || ${expression} when 'blob' then 'b' || hex(${expression})
  when 'text' then iif(hex('a') = '61', 'u', 'x') || hex(${expression}) else ${expression} end`
}

/** A select list for `readValues`. The aliases keep the columns apart and in order in the driver's row objects. */
export function selectList(expressions: readonly string[]): string {
  return expressions.map((expression, i) => `${expression} as fenbu_${i}`).join()
}

/** Runs a query whose columns are `exact` expressions. */
export function readValues(
  connection: SqliteConnection,
  text: string,
  values?: readonly unknown[],
): readonly Value[][] {
  return connection
    .query<Record<string, Value>>(text, values, true)
    .rows.map((row) => Object.values(row).map(normalized))
}

function normalized(value: Value): Value {
  if (typeof value === 'number') {
    if (Object.is(value, -0)) return 'r-0'
    return Number.isFinite(value) ? value : `r${value}`
  }
  if (value === 'x') return 't'
  if (value?.[0] !== 'u') return value
  const bytes = Buffer.from(value.slice(1), 'hex')
  // Some drivers cut a string at a NUL.
  return isUtf8(bytes) && !bytes.includes(0) ? `t${bytes}` : `x${value.slice(1)}`
}

/** SQL that turns the bound parameter number `index + 1` back into `value`. */
export function placeholder(value: Value, index: number): string {
  const parameter = `$${index + 1}`
  // A concatenation takes bytes for text as they are; a cast would transcode them in a UTF-16 file.
  if (isRawText(value)) return `(${parameter} || '')`
  // Some drivers bind an empty buffer as NULL.
  return value === 'b' ? `ifnull(${parameter}, x'')` : parameter
}

export function isRawText(value: Value): value is `x${string}` {
  return typeof value === 'string' && value[0] === 'x'
}

/** The driver value to bind. `z` is UTF-8 text in hex, which version 1 of the redo record has. */
export function bound(value: Value): unknown {
  if (typeof value !== 'string') return value
  const text = value.slice(1)
  if (value[0] === 'i') return BigInt(text)
  if (value[0] === 'r') return Number(text)
  if (value[0] === 't') return text
  const bytes = Buffer.from(text, 'hex')
  return value[0] === 'z' ? bytes.toString() : bytes
}

export function quoted(name: string): string {
  return `"${name.replaceAll('"', '""')}"`
}
