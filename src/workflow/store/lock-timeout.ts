// An insert has no SKIP LOCKED: it waits for any open transaction that has written the same key.
import { abortable } from '../../platform/base/index.ts'
import type { SqlDialect } from '../../platform/engines/index.ts'
import { classifySqlError } from '../../sql/connection/index.ts'
import type { Query, WorkflowDatabase } from './database.ts'

/** MySQL allows no shorter time. */
const LOCK_WAIT_SECONDS = 1

/**
 * Runs one statement, whose wait for a row lock the server ends early. It then fails with a conflict, and is
 * not retried. The connection keeps its own timeout.
 */
export function queryWithLockTimeout(database: WorkflowDatabase, signal: AbortSignal): Query {
  const query = QUERIES[database.dialect](database, signal)
  return (text, values) => abortable(query(text, values), signal)
}

/**
 * True if InnoDB has locked the mutex of a schedule. Ask this before repeating an insert: while that waits, it
 * also blocks the gap before the mutex, into which other ticks and the runs of all workflows may be inserted.
 * The other engines lock no gaps, and give false.
 */
export async function isMutexLocked(
  database: WorkflowDatabase,
  name: string,
  signal: AbortSignal,
): Promise<boolean> {
  if (database.dialect !== 'mysql') return false

  const text = database.onPrimary(
    `select id from ${database.table} where mutex = $1 limit 1 for update nowait`,
  )
  try {
    await abortable(database.local.query(text, [name], signal), signal)
    return false
  } catch (error) {
    if (classifySqlError('mysql', error) === 'lock-timeout') return true
    throw error
  }
}

const QUERIES: Readonly<Record<SqlDialect, (database: WorkflowDatabase, signal: AbortSignal) => Query>> = {
  postgres:
    ({ local }, signal) =>
    (text, values = []) => {
      // The server evaluates the condition once, before the write. One statement commits by itself on Kysely too.
      const isLimited = `(select set_config('lock_timeout', '${LOCK_WAIT_SECONDS}s', true)) is not null`
      return local.query(`with written as (${text}) select * from written where ${isLimited}`, values, signal)
    },

  mysql:
    ({ local }, signal) =>
    <Row>(text: string, values: readonly string[] = []) => {
      // The server's own timeout then applies. Such processes leave no tick locked, because the insert commits by itself.
      if (local.avoidsSettings) return local.query<Row>(text, values, signal)

      return local.ownTransaction(async (query) => {
        await query(
          `set @fenbu_lock_wait = @@innodb_lock_wait_timeout, innodb_lock_wait_timeout = ${LOCK_WAIT_SECONDS}`,
        )
        try {
          return await query<Row>(text, values)
        } finally {
          await query('set innodb_lock_wait_timeout = @fenbu_lock_wait, @fenbu_lock_wait = null')
        }
      }, signal)
    },

  // SQLite has one lock for all rows, so no other write could go first.
  sqlite:
    (database, signal) =>
    (text, values = []) =>
      database.query(text, values, signal),
}
