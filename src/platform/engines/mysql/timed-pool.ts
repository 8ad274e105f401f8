import { withoutCredentials, withTimeout } from '../../base/index.ts'
import { peerTimers } from '../../host/index.ts'
import { ConnectionLog } from '../connection-log.ts'
import { PoolHealth } from '../pool-health.ts'
import { type MysqlConnection, mysqlQuery, mysqlSetup, openMysqlPool } from './mysql.ts'
import { mysqlStatement } from './statements.ts'

interface TimedPool {
  /** The most connections that the pool opens. */
  readonly size: number
  /** Runs a statement as a transaction of its own. Rejects with the driver's error, or at the time limit. */
  query(text: string, values?: readonly unknown[]): Promise<unknown>
  end(): Promise<void>
}

/**
 * A pool with a time limit for connecting and for each statement. `setup` says when the settings of `mysqlSetup` are sent: once
 * for each connection, or before each statement, which then fails with them.
 */
export async function openTimedMysqlPool(
  url: string,
  timeoutMs: number,
  setup: 'connection' | 'statement',
): Promise<TimedPool> {
  const setupSql = mysqlSetup(timeoutMs)
  const pool = await openMysqlPool(
    url,
    { connectTimeout: timeoutMs },
    setup === 'connection' ? setupSql : undefined,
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
      try {
        if (setup === 'statement') await pooled.query(mysqlQuery(setupSql, timeoutMs))
        const [result] = await pooled.query(mysqlQuery(mysqlStatement(text, values), timeoutMs))
        pooled.release()
        return result
      } catch (error) {
        if (health.survives(pooled.connection, error)) pooled.release()
        else pooled.destroy()
        throw error
      }
    },
    end: () => pool.end(),
  }
}
