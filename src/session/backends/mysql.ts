import { withoutCredentials, withTimeout } from '../../base/index.ts'
import {
  classifySqlError,
  mysqlQuery,
  mysqlRows,
  mysqlSetup,
  mysqlStatement,
  openMysqlPool,
  peerTimers,
  type SqlErrorKind,
} from '../../engines/index.ts'
import type { Backend, BackendOptions } from './backend.ts'
import { SWEEP_BATCH, sqlBackend } from './sql.ts'
import { createTableSql } from './tables.ts'

/** Unlike `unix_timestamp(now())`, this is unambiguous when daylight saving time ends. */
const NOW_MS = `(timestampdiff(microsecond, '1970-01-01', utc_timestamp(3)) div 1000)`
/** MySQL has no `on conflict do nothing`, so an insert that loses fails with a duplicate key. */
const CONFLICTS: readonly SqlErrorKind[] = ['duplicate-key', 'serialization', 'deadlock']

export async function openMysqlBackend(
  url: string,
  { timeoutMs, createTables }: BackendOptions,
): Promise<Backend> {
  const pool = await openMysqlPool(url, { connectTimeout: timeoutMs }, mysqlSetup(timeoutMs))
  const connect = (): ReturnType<typeof pool.getConnection> => {
    const waiting = pool.getConnection()
    return withTimeout(peerTimers, timeoutMs, waiting, () => {
      waiting.then((late) => late.release()).catch(() => {})
      throw new Error(`no connection within ${timeoutMs} ms`)
    })
  }
  const run = async <Result>(text: string, values: readonly unknown[]) => {
    const connection = await connect()
    try {
      const [result] = await connection.query(mysqlQuery(mysqlStatement(text, values), timeoutMs))
      connection.release()
      return {
        rows: mysqlRows<Result>(result),
        count: (result as { affectedRows?: number }).affectedRows ?? 0,
      }
    } catch (error) {
      // A new connection reaches the new primary after a fail-over.
      if (CONFLICTS.includes(classifySqlError('mysql', error))) connection.release()
      else connection.destroy()
      throw error
    }
  }
  return sqlBackend({
    createTables,
    name: withoutCredentials(url),
    dialect: 'mysql',
    conflicts: CONFLICTS,
    nowMs: NOW_MS,
    onDuplicate: '',
    sweep: `delete from fenbu_session where delete_at <= ${NOW_MS} order by delete_at, id limit ${SWEEP_BATCH}`,
    run,
    createTable: async () => void (await run(createTableSql('mysql'), [])),
    close: () => pool.end(),
  })
}
