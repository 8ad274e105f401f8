import { assert, inlineParameters } from '../../../platform/base/index.ts'

/**
 * Substitutes literals for `$1`, `$2` and so on; an array becomes a list in parentheses. Strings are written in
 * hexadecimal, because the driver's quoting is wrong under `NO_BACKSLASH_ESCAPES` and loses characters outside the
 * connection's character set.
 */
export function mysqlStatement(text: string, values: readonly unknown[]): string {
  return inlineParameters(text, 'mysql', values, literalOf)
}

/** A derived table that holds these rows, of which there must be at least one. MySQL and MariaDB share no syntax for `values`. */
export function mysqlTableOf(rows: readonly Readonly<Record<string, string | number>>[]): string {
  const selectOf = (row: Readonly<Record<string, unknown>>): string =>
    `select ${Object.entries(row).map(([name, value]) => `${literalOf(value)} as ${name}`)}`
  return `(${rows.map(selectOf).join(' union all ')})`
}

/** Returns the rows of a result, with binary columns decoded as strings. */
export function mysqlRows<Row>(result: unknown): readonly Row[] {
  // A statement without rows returns a header object.
  if (!Array.isArray(result)) return []
  for (const row of result)
    for (const name in row) if (Buffer.isBuffer(row[name])) row[name] = row[name].toString()
  return result
}

function literalOf(value: unknown): string {
  if (Array.isArray(value)) return `(${value.map(literalOf)})`
  if (typeof value === 'string') return `_utf8mb4 x'${Buffer.from(value).toString('hex')}'`
  assert(value === null || Number.isFinite(value), 'a value is a text, a number, null, or a list of those')
  return String(value)
}
