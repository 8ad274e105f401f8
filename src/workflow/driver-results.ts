// `(tx) => tx.query(…)` returns the result object of a driver, also through Drizzle, Knex and Sequelize. It is not plain data.

/** Marks the stored result of postgres-js. Parsed JSON has no Map, so the input of a request cannot be taken for one. */
const POSTGRES_JS = 'fenbu:postgres-js'

type Members = Readonly<Record<string, unknown>>

/** Replaces the result of a driver by the data that an application reads from it. Any other value stays as it is. */
export function storableOf(result: unknown): unknown {
  if (!Array.isArray(result)) return withoutParsers(withColumnNames(result))

  // postgres-js returns the rows as an array with further properties or getters, which MessagePack would leave out.
  if ('count' in result && 'command' in result) {
    const { count, command } = result as unknown as Members
    return new Map([[POSTGRES_JS, [[...result], { count, command }]]])
  }

  // mysql2 returns `[rows, columns]`, and Sequelize `[rows, the result of pg]`.
  return result.map((part) => (Array.isArray(part) ? part.map(withoutPacket) : withoutParsers(part)))
}

/** Gives a decoded result of postgres-js its form again. */
export function restoredOf(decoded: unknown): unknown {
  if (!(decoded instanceof Map && decoded.has(POSTGRES_JS))) return decoded

  const [rows, { count, command }] = decoded.get(POSTGRES_JS) as readonly [unknown[], Members]
  return Object.defineProperties(rows, { count: { value: count }, command: { value: command } })
}

/** The other members of a result of `pg` hold functions. */
function withoutParsers(result: unknown): unknown {
  const { command, rowCount, oid, rows, fields } = Object(result) as Members
  const isOfPg = Array.isArray(rows) && Array.isArray(fields) && command !== undefined && oid !== undefined
  return isOfPg ? { command, rowCount, oid, rows, fields } : result
}

/** The `toJSON` of a result of `@libsql/client` turns its rows into arrays, and its row id into a text. */
function withColumnNames(result: unknown): unknown {
  const { columns, columnTypes, rows, rowsAffected, lastInsertRowid } = Object(result) as Members
  const isOfLibsql = Array.isArray(rows) && Array.isArray(columnTypes) && rowsAffected !== undefined
  return isOfLibsql ? { columns, columnTypes, rows, rowsAffected, lastInsertRowid } : result
}

/** Each column of mysql2 holds all the bytes that the socket has read together with it. */
function withoutPacket(column: unknown): unknown {
  const { name, type, columnType, inspect } = Object(column) as Members
  const isOfMysql2 = columnType !== undefined && typeof inspect === 'function'
  return isOfMysql2 ? { name, type } : column
}
