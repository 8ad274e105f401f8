// Single statements on MySQL and MariaDB, outside of the application's transactions.

import { resultColumnsOf, writeResultOf } from '../clients/internal.ts'
import { classifySqlError, OWN_IDLE_MS, withMysqlIdleLimit } from '../connection/index.ts'
import type { StatementSession } from '../session.ts'
import { connectionDefault } from '../table-database.ts'

/** Independent of `completion_type`. */
export const COMMIT = 'commit and no chain no release'
const REPEATABLE_READ = 'set transaction isolation level repeatable read'
/** Overrides `sql_select_limit`, and is above the limit of each of fenbu's queries. */
const ALL_ROWS = 'limit 1000000'

const hasAutocommit = connectionDefault('select 1 as found from dual where @@autocommit')

/**
 * Proxies that split reads send a query to the primary if it ends in `for update`. A real locking read would wait
 * for the application's uncommitted inserts. Here the clause applies only to a derived table, which the
 * server fills first because of its limit. The query therefore locks nothing and needs no further privilege.
 * It has one line, because the `.` of ProxySQL's rule `^SELECT.*FOR UPDATE$` matches no line break.
 */
export function onPrimary(text: string): string {
  const limited = / limit \d+(?: for update nowait)?$/.test(text) ? text : `${text} ${ALL_ROWS}`
  return `select ${resultColumnsOf(text)} from (${limited.replace(/\n */g, ' ')}) as on_primary ${ALL_ROWS} for update`
}

/**
 * Runs a statement in a REPEATABLE READ transaction of its own. READ UNCOMMITTED would show the rows of prepared branches,
 * and SERIALIZABLE would wait for them. At READ COMMITTED, a server with `binlog_format=STATEMENT` refuses writes.
 */
export async function inOwnTransaction<Row>(
  session: StatementSession,
  text: string,
  values?: readonly unknown[],
): Promise<readonly Row[]> {
  if (session.commitsEachStatement) return session.query<Row>(text, values)
  if (session.avoidsSettings) {
    // Without `autocommit`, even a plain query of the application leaves a transaction open, with an old snapshot.
    await session.query(COMMIT)
    return queryAndCommit(session, text, values)
  }

  const transact = async (): Promise<readonly Row[]> => {
    await session.query(REPEATABLE_READ).catch(async (error) => {
      if (classifySqlError('mysql', error) !== 'in-transaction') throw error
      // The last user of the connection has left one open; START TRANSACTION would commit it too.
      await session.query(COMMIT)
      await session.query(REPEATABLE_READ)
    })
    return queryAndCommit(session, text, values)
  }

  // With `autocommit` the statement releases its locks before it answers, and needs no idle limit.
  const commitsByItself = await hasAutocommit(session)
  return commitsByItself ? transact() : withMysqlIdleLimit((sql) => session.query(sql), OWN_IDLE_MS, transact)
}

/**
 * Without `autocommit`, the transaction would go back to the pool with the connection. COMMIT and ROLLBACK also reset
 * the isolation level, which a statement that uses no table or fails early leaves for the next transaction.
 */
async function queryAndCommit<Row>(
  session: StatementSession,
  text: string,
  values: readonly unknown[] | undefined,
): Promise<readonly Row[]> {
  try {
    const rows = await session.query<Row>(text, values)
    const written = writeResultOf(rows)
    if (!(written?.isCommitted && written.count > 0)) await session.query(COMMIT)
    return rows
  } catch (error) {
    await session.query('rollback and no chain no release').catch(() => {})
    throw error
  }
}
