import { backoffMs, Semaphore, sleep, withoutCredentials, withTimeout } from '../../../platform/base/index.ts'
import { sqlLoginFaultOf, withinTime } from '../../../platform/engines/index.ts'
import { ConnectionLog } from '../../../platform/engines/shared.ts'
import { nodeTimers, peerTimers } from '../../../platform/host/index.ts'
import { AbandonedStatements, LIST_TIMEOUT_MS } from '../abandoned-statements.ts'
import { OwnedSockets } from '../owned-sockets.ts'
import { PoolHealth } from '../pool-health.ts'
import { isConnectionLimit, isSqlRefusal, retryConflicts } from '../sql-errors.ts'
import { type MysqlConnection, type MysqlPool, mysqlQuery, mysqlSetup, openMysqlPool } from './mysql.ts'
import { runningOnMysql } from './running-statements.ts'
import { mysqlStatement } from './statements.ts'
import { parseMysqlUrl } from './url.ts'

/** Backoff while the server or the account has no free connection, in ms. */
const LIMIT_BACKOFF_MS = 20
const LIMIT_BACKOFF_MS_MAX = 500
/** Retries at that limit of a pool that has never had a connection. */
const FIRST_RETRIES = 3

export interface QueryLimits {
  /** Replaces the pool's time limit in this process, but not in the server. */
  readonly timeoutMs?: number
  /** True to wait for a connection of the pool if the server refuses a further one. */
  readonly waitsAtLimit?: boolean
  /** Called once there is a connection. If it throws, the statement is not sent. */
  beforeSend?(): void
  /** A statement that runs on the same connection before and after this one. Its failure fails the call. */
  readonly guardSql?: string | undefined
  /** Called if the statement gets no answer, with a promise of its end on the server. */
  onAbandoned?: ((ended: Promise<void>) => void) | undefined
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
 * for each connection, or before each statement, which then fails with it. A statement that gets no answer keeps
 * its place in the pool until it has ended on the server.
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
  const log = new ConnectionLog('mysql', withoutCredentials(url))
  let hasConnected = false
  const open = async (): Promise<MysqlPool> => {
    const settings = { connectTimeout: timeoutMs, ...limit }
    const opened = await openMysqlPool(url, settings, setup === 'connection' ? setupSql : undefined, sockets)
    opened.on('connection', () => {
      hasConnected = true
      log.connected()
    })
    return opened
  }
  let pool = await open()
  let reopening: Promise<void> | undefined
  let isEnded = false
  const health = new PoolHealth('mysql')
  const poolSize = pool.pool.config.connectionLimit || Number.POSITIVE_INFINITY
  /** The driver stops counting a connection when it is closed. */
  const places = new Semaphore(peerTimers, poolSize)
  const abandoned = new AbandonedStatements(() =>
    runningOnMysql(url, sockets, Math.max(timeoutMs, LIST_TIMEOUT_MS)),
  )
  let running = 0

  /** With `ssl-mode=PREFERRED`, a pool that was opened during an outage insists on TLS, which the server may then lack. */
  const getConnection = async (): Promise<MysqlConnection> => {
    const tried = pool
    try {
      return await tried.getConnection()
    } catch (error) {
      if (isEnded || sqlLoginFaultOf(error) !== 'tls-unsupported' || !parseMysqlUrl(url).isTlsOptional)
        throw error
      if (tried === pool)
        reopening ??= open()
          .then((opened) => {
            pool = opened
            return tried.end().catch(() => {})
          })
          .finally(() => (reopening = undefined))
      await reopening
      return await pool.getConnection()
    }
  }

  const noConnection = (limitMs: number): Error => {
    const isBusy = running + abandoned.count >= poolSize
    const reason = isBusy ? `, because fenbu's pool (size ${poolSize}) was busy` : ''
    return new Error(`no connection within ${limitMs} ms${reason}${abandoned.explanation}`)
  }

  /** Takes a place, which the caller releases after the connection. */
  const connect = async (limitMs: number): Promise<MysqlConnection> => {
    const deadlineMs = performance.now() + limitMs
    if (!places.tryAcquire() && !(await places.acquire(limitMs))) throw noConnection(limitMs)
    try {
      for (let leftMs = Math.max(0, deadlineMs - performance.now()); ; leftMs = limitMs) {
        const waiting = getConnection()
        const pooled = await withTimeout(peerTimers, leftMs, waiting, () => {
          waiting.then((late) => late.release()).catch(() => {})
          throw noConnection(limitMs)
        })
        if (!health.isRetired(pooled.connection)) return pooled
        pooled.destroy()
      }
    } catch (error) {
      places.release()
      throw error
    }
  }

  /** The pool cannot grow at the limit, but one of its connections may become free, or may still be opening. */
  const connectAtLimit = (limitMs: number): Promise<MysqlConnection> => {
    const deadlineMs = performance.now() + limitMs
    return retryConflicts(
      () => connect(limitMs),
      (error, retries) => {
        const mayGetOne = hasConnected || retries < FIRST_RETRIES
        if (!isConnectionLimit(error) || !mayGetOne || performance.now() >= deadlineMs) return undefined
        return sleep(nodeTimers, backoffMs(LIMIT_BACKOFF_MS, LIMIT_BACKOFF_MS_MAX, retries, Math.random()))
      },
    )
  }

  return {
    size: poolSize,
    get problem() {
      return log.problem
    },
    async query(text, values = [], limits = {}) {
      const { timeoutMs: limitMs = timeoutMs, waitsAtLimit, beforeSend, guardSql, onAbandoned } = limits
      const connecting = (waitsAtLimit ? connectAtLimit : connect)(Math.min(limitMs, timeoutMs))
      const pooled = await connecting.catch((error: unknown) => {
        log.failed(error)
        throw error
      })
      try {
        beforeSend?.()
      } catch (error) {
        pooled.release()
        places.release()
        throw error
      }

      // Not the driver's timeout, whose timer outlasts a destroyed connection and keeps the process alive.
      const run = async (sql: string) => {
        const sentMs = performance.now()
        try {
          return await withinTime(pooled.query(mysqlQuery(sql, 0)), { timeoutMs: limitMs, signal: undefined })
        } catch (error) {
          if (!isSqlRefusal('mysql', error))
            ended = abandoned.untilEnded((listed) => sql.includes(listed), sentMs)
          throw error
        }
      }
      let ended: Promise<void> | undefined
      running++
      try {
        if (setup === 'statement') await run(setupSql)
        if (guardSql) await run(guardSql)
        const [result] = await run(mysqlStatement(text, values))
        if (guardSql) await run(guardSql)
        pooled.release()
        return result
      } catch (error) {
        if (health.survives(pooled.connection, error)) pooled.release()
        else pooled.destroy()
        if (ended) onAbandoned?.(ended)
        throw error
      } finally {
        running--
        if (ended) void ended.then(() => places.release())
        else places.release()
      }
    },
    bytesRead: () => sockets.bytesRead,
    end(silentMs) {
      isEnded = true
      abandoned.close()
      return sockets.close(reopening ? reopening.then(() => pool.end()) : pool.end(), silentMs)
    },
  }
}
