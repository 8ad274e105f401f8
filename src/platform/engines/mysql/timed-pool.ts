import { withoutCredentials, withTimeout } from '../../base/index.ts'
import { peerTimers } from '../../host/index.ts'
import { ConnectionLog } from '../connection-log.ts'
import { OwnedSockets } from '../owned-sockets.ts'
import { PoolHealth } from '../pool-health.ts'
import { withinTime } from '../time-limit.ts'
import { type MysqlConnection, mysqlQuery, mysqlSetup, openMysqlPool } from './mysql.ts'
import { mysqlStatement } from './statements.ts'

export interface QueryLimits {
  /** Replaces the pool's time limit in this process, but not in the server. */
  readonly timeoutMs?: number
  /** Called once there is a connection. If it throws, the statement is not sent. */
  beforeSend?(): void
}

export interface TimedPool {
  /** The most connections that the pool opens. */
  readonly size: number
  /** See `Engine.problem`. */
  readonly problem: Error | undefined
  /** Runs a statement as a transaction of its own. Rejects with the driver's error, or at the time limit. */
  query(text: string, values?: readonly unknown[], limits?: QueryLimits): Promise<unknown>
  bytesRead(): number
  /** `silentMs`: the time for which the caller has already waited for an answer. */
  end(silentMs?: number): Promise<void>
}

/**
 * A pool with a time limit for connecting and for each statement. `setup` says when `setupSql` is sent: once
 * for each connection, or before each statement, which then fails with it.
 */
export async function openTimedMysqlPool(
  url: string,
  timeoutMs: number,
  setup: 'connection' | 'statement',
  size = 10,
  setupSql: string = mysqlSetup(timeoutMs),
): Promise<TimedPool> {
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
  const poolSize = pool.pool.config.connectionLimit || Number.POSITIVE_INFINITY
  let running = 0
  const connect = async (limitMs: number): Promise<MysqlConnection> => {
    for (;;) {
      const waiting = pool.getConnection()
      const pooled = await withTimeout(peerTimers, limitMs, waiting, () => {
        waiting.then((late) => late.release()).catch(() => {})
        const reason = running >= poolSize ? `, because fenbu's pool (size ${poolSize}) was busy` : ''
        throw new Error(`no connection within ${limitMs} ms${reason}`)
      })
      if (!health.isRetired(pooled.connection)) return pooled
      pooled.destroy()
    }
  }
  return {
    size: poolSize,
    get problem() {
      return log.problem
    },
    async query(text, values = [], { timeoutMs: limitMs = timeoutMs, beforeSend } = {}) {
      const pooled = await connect(Math.min(limitMs, timeoutMs)).catch((error: unknown) => {
        log.failed(error)
        throw error
      })
      try {
        beforeSend?.()
      } catch (error) {
        pooled.release()
        throw error
      }

      // Not the driver's timeout, whose timer outlasts a destroyed connection and keeps the process alive.
      const run = (sql: string) =>
        withinTime(pooled.query(mysqlQuery(sql, 0)), { timeoutMs: limitMs, signal: undefined })
      running++
      try {
        if (setup === 'statement') await run(setupSql)
        const [result] = await run(mysqlStatement(text, values))
        pooled.release()
        return result
      } catch (error) {
        if (health.survives(pooled.connection, error)) pooled.release()
        else pooled.destroy()
        throw error
      } finally {
        running--
      }
    },
    bytesRead: () => sockets.bytesRead,
    end: (silentMs) => sockets.close(pool.end(), silentMs),
  }
}
