import { optionError } from '../../../platform/base/index.ts'
import {
  classifySqlError,
  isSqlRefusal,
  mysqlRows,
  mysqlStatement,
  withinTime,
} from '../../../platform/engines/index.ts'
import {
  MysqlEngine,
  type MysqlTransport,
  mysqlQuery,
  openMysql,
} from '../../../platform/engines/mysql/index.ts'
import { mysqlRowsOf, writeResultOf } from '../../../platform/orm/internal.ts'
import { inContext, inOwnTransaction, OWN_CHECKOUT } from '../../../platform/sql/internal.ts'
import type { MysqlClient } from '../../resource/handle.ts'

/** Longest wait for a lock, in seconds. It is below the time limit of a statement, so that the outcome is known. */
const LOCK_WAIT_SECONDS = 4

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

/** The application's connections may have any settings. Each statement therefore gets a transaction with fenbu's own. */
function transportOf(client: MysqlClient): MysqlTransport {
  const borrow = lenderOf(client)
  return {
    problem: undefined,
    async query(text, values = [], { timeoutMs, beforeSend }) {
      const limits = { timeoutMs, signal: undefined }
      const borrowing = inContext(OWN_CHECKOUT, borrow)
      let connection: Lent
      try {
        connection = await withinTime(borrowing, limits)
        beforeSend()
      } catch (error) {
        borrowing.then((unused) => unused.release()).catch(() => {})
        throw error
      }

      // A list of values turns `namedPlaceholders` off.
      const query = async <Row>(sql: string) => {
        const [result] = await connection.query({ ...mysqlQuery(sql, 0), typeCast: PLAIN_VALUES }, [])
        return mysqlRows<Row>(mysqlRowsOf(result))
      }
      const running = inOwnTransaction({ origin: client, query }, mysqlStatement(text, values))
      try {
        const rows = await withinTime(running, limits)
        connection.release()
        const written = writeResultOf(rows)
        return written ? { affectedRows: written.count } : rows
      } catch (error) {
        // After a failover, a connection that is refused as read-only still leads to the demoted primary.
        const isDemoted = ['read-only', 'subquery-rows'].includes(classifySqlError('mysql', error))
        if (isDemoted || !isSqlRefusal('mysql', error)) connection.destroy(running)
        else connection.release()
        throw error
      }
    },
    async end() {},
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
