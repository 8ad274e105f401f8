import { optionError } from '../../../platform/base/index.ts'
import { withinTime } from '../../../platform/engines/index.ts'
import { mysqlRowsOf, writeResultOf } from '../../../sql/clients/internal.ts'
import {
  AbandonedStatements,
  classifySqlError,
  isSqlRefusal,
  LIST_TIMEOUT_MS,
  listRunningStatements,
  mysqlRows,
  mysqlStatement,
} from '../../../sql/connection/index.ts'
import {
  MysqlEngine,
  type MysqlTransport,
  mysqlQuery,
  openMysql,
} from '../../../sql/connection/mysql/index.ts'
import { COMMIT, inContext, inOwnTransaction, NO_CONTEXT } from '../../../sql/internal.ts'
import type { MysqlClient } from '../../resource/handle.ts'

/** Longest wait for a lock, in seconds. It is below the time limit of a statement, so that the outcome is known. */
const LOCK_WAIT_SECONDS = 4
/** On the application's pool, the log sends nothing while so many of its statements got no answer and may still run. */
const ABANDONED_MAX = 8

interface Lent {
  query(statement: object, values: readonly []): Promise<readonly [result: unknown, fields: unknown]>
  release(): void
  /** `running`: the statements that may still use the connection. */
  destroy(running: Promise<unknown>): void
}

/** Opens up to `size` connections to a URL as they are needed, or uses the application's client. */
export async function openLogEngine(to: string | MysqlClient, size: number): Promise<MysqlEngine> {
  if (typeof to === 'string') return await openMysql(to, size, LOCK_WAIT_SECONDS)
  return new MysqlEngine('mysql: a client that was handed in', transportOf(to))
}

/** Fails with `OPTION_INVALID` if the application's client would refuse the deletion of finished sagas, which then run again. */
export async function checkMayDelete(engine: MysqlEngine): Promise<void> {
  if ((await engine.read('select 1 as one from dual where @@sql_safe_updates')).length === 0) return
  const text =
    'the client of the log has sql_safe_updates on, which refuses some of its deletions; pass a URL as log'
  throw optionError('OPTION_INVALID', `transaction connect: ${text}`)
}

/**
 * Fails with `OPTION_INVALID` on Group Replication with several primaries. A decision is fenced by a shared lock on its
 * coordinator's row, which the other members do not see.
 */
export async function checkSinglePrimary(engine: MysqlEngine): Promise<void> {
  const rows = await engine.show<{ Variable_name: string; Value: string }>(
    `show global variables where variable_name in ('group_replication_group_name', 'group_replication_single_primary_mode')`,
  )
  const setting = (name: string): string | undefined =>
    rows.find((row) => row.Variable_name === `group_replication_${name}`)?.Value
  if (!setting('group_name') || setting('single_primary_mode') !== 'OFF') return

  const text = `the server of the log (${engine.url}) uses Group Replication in multi-primary mode, where recovery could roll back a committed transaction; run "select group_replication_switch_to_single_primary_mode()" and set group_replication_single_primary_mode = ON, or keep the log on another server`
  throw optionError('OPTION_INVALID', `transaction connect: ${text}`)
}

/** The application's connections may have any settings. Each statement therefore gets a transaction with fenbu's own. */
function transportOf(client: MysqlClient): MysqlTransport {
  const lend = lenderOf(client)
  const borrow = (timeoutMs: number): Promise<Lent> => {
    const borrowing = inContext(NO_CONTEXT, lend)
    return withinTime(borrowing, { timeoutMs, signal: undefined }).catch((error: unknown) => {
      borrowing.then((unused) => unused.release()).catch(() => {})
      throw error
    })
  }

  const abandoned = new AbandonedStatements(async () => {
    const connection = await borrow(LIST_TIMEOUT_MS)
    try {
      const listed = await listRunningStatements('mysql', queryOn(connection))
      connection.release()
      return listed
    } catch (error) {
      connection.destroy(Promise.resolve())
      throw error
    }
  })

  return {
    problem: undefined,
    async query(text, values = [], { timeoutMs, beforeSend }) {
      const connection = await borrow(timeoutMs)
      try {
        if (abandoned.count >= ABANDONED_MAX)
          throw new Error(`the log takes no further connection of the pool${abandoned.explanation}`)
        beforeSend()
      } catch (error) {
        connection.release()
        throw error
      }

      const sql = mysqlStatement(text, values)
      const sentMs = performance.now()
      const running = inOwnTransaction({ origin: client, query: queryOn(connection) }, sql)
      try {
        const rows = await withinTime(running, { timeoutMs, signal: undefined })
        connection.release()
        const written = writeResultOf(rows)
        return written ? { affectedRows: written.count } : rows
      } catch (error) {
        // After a failover, a connection that is refused as read-only still leads to the demoted primary.
        const isDemoted = ['read-only', 'subquery-rows'].includes(classifySqlError('mysql', error))
        const isUnanswered = !isSqlRefusal('mysql', error)
        if (isDemoted || isUnanswered) connection.destroy(running)
        else connection.release()

        // Without `autocommit`, the wait for a replica is in the COMMIT.
        if (isUnanswered && 'getConnection' in client)
          void abandoned.untilEnded((listed) => listed === COMMIT || sql.includes(listed), sentMs)
        throw error
      }
    },
    end: async () => abandoned.close(),
  }
}

function queryOn(connection: Lent): <Row>(sql: string) => Promise<readonly Row[]> {
  return async <Row>(sql: string) => {
    // A list of values turns `namedPlaceholders` off.
    const [result] = await connection.query({ ...mysqlQuery(sql, 0), typeCast: PLAIN_VALUES }, [])
    return mysqlRows<Row>(mysqlRowsOf(result))
  }
}

/** Only a function overrides the application's `typeCast` function. */
const PLAIN_VALUES = (_field: unknown, next: () => unknown): unknown => next()

/** A single connection is lent to one statement at a time. It is the application's, so it is never destroyed. */
function lenderOf(client: MysqlClient): () => Promise<Lent> {
  if ('getConnection' in client) return () => client.getConnection()

  let free = Promise.resolve()
  return async () => {
    const before = free
    let release = (): void => {}
    free = new Promise((resolve) => (release = resolve))
    await before
    return {
      query: (statement, values) => client.query(statement, values),
      release,
      destroy: (running) => void running.then(release, release),
    }
  }
}
