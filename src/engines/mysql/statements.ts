import { assert } from '../../base/index.ts'

/**
 * A statement with its values in the places of `$1`, `$2` and so on; a list stands in parentheses. Texts are written in
 * hexadecimal: the driver's own quoting is wrong under `NO_BACKSLASH_ESCAPES`, and loses what the character set of the
 * connection has not.
 */
export function mysqlStatement(text: string, values: readonly unknown[]): string {
  return text.replace(/`[^`]*`|\$(\d+)/g, (name, position) =>
    position ? literalOf(values[Number(position) - 1]) : name,
  )
}

/** The rows of a result, with the bytes of binary columns as texts. */
export function mysqlRows<Row>(result: unknown): readonly Row[] {
  // Statements without rows have a header there.
  if (!Array.isArray(result)) return []
  for (const row of result)
    for (const name in row) if (Buffer.isBuffer(row[name])) row[name] = row[name].toString()
  return result
}

export function mysqlErrnoOf(error: unknown): unknown {
  return (error as { readonly errno?: unknown } | null)?.errno
}

function literalOf(value: unknown): string {
  if (Array.isArray(value)) return `(${value.map(literalOf)})`
  if (typeof value === 'string') return `_utf8mb4 x'${Buffer.from(value).toString('hex')}'`
  assert(value === null || Number.isFinite(value), 'a value is a text, a number, null, or a list of those')
  return String(value)
}
