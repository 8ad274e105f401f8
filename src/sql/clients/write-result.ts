// MySQL has no `returning`. It answers a write with an OK packet, whose facts the adapters attach to the empty list of rows.

export interface WriteResult {
  /** Number of rows that the statement has changed. */
  readonly count: number
  /** True if the client shows that the connection is in no transaction after the statement. */
  readonly isCommitted: boolean
}

/** The flag of an OK packet for an open transaction. */
const SERVER_STATUS_IN_TRANS = 1

const results = new WeakMap<readonly unknown[], WriteResult>()

/** Undefined unless these are the rows of a MySQL statement whose client has passed on the number of changed rows. */
export function writeResultOf(rows: readonly unknown[]): WriteResult | undefined {
  return results.get(rows)
}

/** The rows of a result of a MySQL driver, which is a list of rows or an OK packet. */
export function mysqlRowsOf(result: unknown): readonly object[] {
  if (Array.isArray(result)) return result

  const rows: readonly object[] = []
  const { affectedRows, serverStatus } = Object(result)
  if (typeof affectedRows === 'number' || typeof affectedRows === 'bigint') {
    const isCommitted = typeof serverStatus === 'number' && (serverStatus & SERVER_STATUS_IN_TRANS) === 0
    results.set(rows, { count: Number(affectedRows), isCommitted })
  }
  return rows
}
