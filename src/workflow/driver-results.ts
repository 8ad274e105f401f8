// `(tx) => tx.query(…)` returns the result object of a driver, also through Drizzle, Knex and Sequelize. It is not plain data.

/** Marks a stored value with results of postgres-js. Parsed JSON has no Map, so the input of a request cannot be taken for one. */
const POSTGRES_JS = 'fenbu:postgres-js'

type Members = Readonly<Record<string, unknown>>

/** The members that postgres-js adds to its array of rows, and which MessagePack would leave out. */
interface Summary {
  readonly count: unknown
  readonly command: unknown
}

/** By the position of their array among all arrays of a value, counted depth first. */
export type Summaries = Map<number, Summary>

/** Replaces the result or the column of a driver by the data that an application reads from it. Any other object stays as it is. */
export function withoutDriverParts(value: object): object {
  return (
    withoutParsers(value as Members) ??
    withColumnNames(value as Members) ??
    withoutPacket(value as Members) ??
    value
  )
}

/** Undefined unless the array is a result of postgres-js. */
export function summaryOf(rows: readonly unknown[]): Summary | undefined {
  return 'count' in rows && 'command' in rows ? { count: rows.count, command: rows.command } : undefined
}

/**
 * The stored form of a value. The second item is the summary of the value itself, which is all that version 1 of this form has. A
 * reader of that version therefore gets the same value, without the summaries within it.
 */
export function withSummaries(value: unknown, summaries: Summaries): unknown {
  if (summaries.size === 0) return value

  const { count, command } = (Array.isArray(value) && summaries.get(0)) || (value as Members)
  return new Map([[POSTGRES_JS, [value, { count, command }, summaries]]])
}

/** Gives the decoded results of postgres-js their form again. */
export function restoredOf(decoded: unknown): unknown {
  if (!(decoded instanceof Map && decoded.has(POSTGRES_JS))) return decoded

  const [root, own, summaries = new Map([[0, own]])] = decoded.get(POSTGRES_JS) as readonly [
    unknown,
    Summary,
    Summaries?,
  ]
  let arrays = 0
  const restore = (value: unknown): void => {
    if (typeof value !== 'object' || value === null || ArrayBuffer.isView(value)) return

    const summary = Array.isArray(value) ? summaries.get(arrays++) : undefined
    if (summary)
      Object.defineProperties(value, { count: { value: summary.count }, command: { value: summary.command } })
    if (value instanceof Map) for (const entry of value) entry.forEach(restore)
    else for (const member of value instanceof Set ? value : Object.values(value)) restore(member)
  }
  restore(root)
  return root
}

/** The other members of a result of `pg` hold functions. */
function withoutParsers(result: Members): object | undefined {
  const { command, rowCount, oid, rows, fields } = result

  // A `postProcessResponse` of Knex may have copied it, with its names in camel case.
  const isOfDriver = 'rowAsArray' in result || Object.getPrototypeOf(result) !== Object.prototype
  const isOfPg =
    isOfDriver && Array.isArray(rows) && Array.isArray(fields) && command !== undefined && oid !== undefined
  return isOfPg ? { command, rowCount, oid, rows, fields } : undefined
}

/** The `toJSON` of a result of `@libsql/client` turns its rows into arrays, and its row id into a text. */
function withColumnNames(result: Members): object | undefined {
  const { columns, columnTypes, rows, rowsAffected, lastInsertRowid } = result
  const isOfLibsql =
    'toJSON' in result && Array.isArray(rows) && Array.isArray(columnTypes) && rowsAffected !== undefined
  return isOfLibsql ? { columns, columnTypes, rows, rowsAffected, lastInsertRowid } : undefined
}

/** Each column of mysql2 holds all the bytes that the socket has read together with it. */
function withoutPacket(column: Members): object | undefined {
  const { columnType, inspect } = column
  const isOfMysql2 = columnType !== undefined && typeof inspect === 'function'
  return isOfMysql2 ? { name: column['name'], type: column['type'] } : undefined
}
