import { withoutCredentials, withTimeout } from '../../base/index.ts'
import { peerTimers } from '../../host/index.ts'
import { ConnectionLog } from '../connection-log.ts'
import { OwnedSockets } from '../owned-sockets.ts'
import { PoolHealth } from '../pool-health.ts'
import { withinTime } from '../time-limit.ts'
import { type MysqlConnection, mysqlQuery, mysqlSetup, openMysqlPool } from './mysql.ts'
import { mysqlStatement } from './statements.ts'

interface TimedPool {
  /** The most connections that the pool opens. */
  readonly size: number
  /** Runs a statement as a transaction of its own. Rejects with the driver's error, or at the time limit. */
  query(text: string, values?: readonly unknown[]): Promise<unknown>
  bytesRead(): number
  /** `silentMs`: the time for which the caller has already waited for an answer. */
  end(silentMs?: number): Promise<void>
}

/**
 * A pool with a time limit for connecting and for each statement. `setup` says when the settings of `mysqlSetup` are sent: once
 * for each connection, or before each statement, which then fails with them.
 */
export async function openTimedMysqlPool(
  url: string,
  timeoutMs: number,
  setup: 'connection' | 'statement',
  size = 10,
): Promise<TimedPool> {
  const setupSql = mysqlSetup(timeoutMs)
  const sockets = new OwnedSockets()
  // The driver ignores a parameter of the URL if it is also given as an option.
  const limit = /[?&]connectionLimit=/.test(url) ? {} : { connectionLimit: size }
  const pool = await openMysqlPool(
    url,
    { connectTimeout: timeoutMs, ...limit },
    setup === 'connection' ? setupSql : undefined,
    sockets,
  )
  const log = new ConnectionLog('mysql', withoutCredentials(url))
  pool.on('connection', () => log.connected())
  const health = new PoolHealth('mysql')
  const connect = async (): Promise<MysqlConnection> => {
    for (;;) {
      const waiting = pool.getConnection()
      const pooled = await withTimeout(peerTimers, timeoutMs, waiting, () => {
        waiting.then((late) => late.release()).catch(() => {})
        throw new Error(`no connection within ${timeoutMs} ms`)
      })
      if (!health.isRetired(pooled.connection)) return pooled
      pooled.destroy()
    }
  }
  return {
    size: pool.pool.config.connectionLimit || Number.POSITIVE_INFINITY,
    async query(text, values = []) {
      const pooled = await connect().catch((error: unknown) => {
        log.failed(error)
        throw error
      })
      // Not the driver's timeout, whose timer outlasts a destroyed connection and keeps the process alive.
      const run = (sql: string) =>
        withinTime(pooled.query(mysqlQuery(sql, 0)), { timeoutMs, signal: undefined })
      try {
        if (setup === 'statement') await run(setupSql)
        const [result] = await run(mysqlStatement(text, values))
        pooled.release()
        return result
      } catch (error) {
        if (health.survives(pooled.connection, error)) pooled.release()
        else pooled.destroy()
        throw error
      }
    },
    bytesRead: () => sockets.bytesRead,
    end: (silentMs) => sockets.close(pool.end(), silentMs),
  }
}
