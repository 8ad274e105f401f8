import { inOwnTransaction } from '../../src/sql/dialects/mysql-queries.ts'
import { withSession } from '../../src/sql/table-database.ts'
import type { DatabaseHandle } from '../../src/transaction/index.ts'
import { databaseOf } from '../../src/transaction/resource/databases.ts'
import { mysqlDialect } from '../../src/transaction/resource/mysql/dialect.ts'

/** Counts the committed rows of a table, without waiting for an open transaction. */
export async function rowsIn(database: DatabaseHandle, source: string): Promise<number> {
  const opened = databaseOf('database', database)
  const text = `select 1 from ${source}`
  // At the pool's isolation level MariaDB may show uncommitted events, or wait for them.
  const rows = await withSession(opened, (session) =>
    opened.dialect === mysqlDialect ? inOwnTransaction(session, text) : session.query(text),
  )
  return rows.length
}
