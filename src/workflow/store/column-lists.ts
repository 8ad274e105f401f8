import { randomUUID } from 'node:crypto'

type Value = string | number | undefined

/**
 * Passes at least one row to PostgreSQL as one text for each column that varies, which it reads several times faster than a list of
 * `values`. Returns the item for `from`, and the expression for each column. Each of `parts` has some columns of all rows. No value
 * may be an empty text.
 */
export function postgresRowsOf(
  parameters: { of(value: Value): string },
  ...parts: readonly (readonly Readonly<Record<string, Value>>[])[]
): { readonly source: string; readonly columns: Readonly<Record<string, string>> } {
  const columns: Record<string, string> = {}
  const lists = new Map<string, string>()
  const given = parts.flatMap((rows) => Object.keys(rows[0] ?? {}).map((column) => [column, rows] as const))
  for (const [column, rows] of given) {
    const first = rows[0]?.[column]

    // The ids always get a list, which gives the source its number of rows.
    if (column !== 'id' && rows.every((row) => row[column] === first)) {
      columns[column] = parameters.of(first)
      continue
    }

    const values = rows.map((row) => row[column])
    const isText = values.some((value) => typeof value === 'string')
    const separator = isText && values.some((value) => String(value).includes('\n')) ? randomUUID() : '\n'

    // The subquery hides the number of rows. For many, the planner would read the whole table instead of looking each one up.
    const list = `string_to_array(${parameters.of(values.join(separator))}::text, ${parameters.of(separator)}::text, '')`
    lists.set(column, `(select ${list})`)
    columns[column] = `given.${column}${isText ? '' : '::bigint'}`
  }
  return { source: `unnest(${[...lists.values()]}) as given (${[...lists.keys()]})`, columns }
}
