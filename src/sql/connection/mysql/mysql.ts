import { loadMysql2 } from '../drivers.ts'
import type { OwnedSockets } from '../owned-sockets.ts'
import { socketOptions } from './socket-options.ts'
import { parseMysqlUrl } from './url.ts'

const CONNECT_TIMEOUT_MS = 5_000

export interface MysqlConnection {
  /** The driver's connection, which outlasts this wrapper. */
  readonly connection: object
  query(statement: { sql: string; timeout: number }): Promise<readonly [result: unknown, fields: unknown]>
  release(): void
  destroy(): void
}

export interface MysqlPool {
  readonly pool: { readonly config: { readonly connectionLimit?: number } }
  on(event: 'connection', listener: () => void): unknown
  getConnection(): Promise<MysqlConnection>
  query(
    statement: string | { sql: string; timeout: number },
  ): Promise<readonly [rows: unknown, fields: unknown]>
  end(): Promise<void>
}

/**
 * A pool of connections to MariaDB or MySQL. `settings` are pool options; `setupSql` runs on each new connection.
 *
 * With optional TLS, a pool that is opened during an outage insists on TLS. A caller that keeps the pool passes `needsAnswer`,
 * which makes the opening fail instead, and opens it again later.
 */
export async function openMysqlPool(
  url: string,
  settings: object = {},
  setupSql?: string,
  sockets?: OwnedSockets,
  { needsAnswer = false }: { readonly needsAnswer?: boolean } = {},
): Promise<MysqlPool> {
  const { uri, ssl, isTlsOptional } = parseMysqlUrl(url)
  const { createPool } = await loadMysql2()
  const options = { uri, connectTimeout: CONNECT_TIMEOUT_MS, ...settings }
  const open = (tls: object): MysqlPool => {
    const pool = createPool({ ...options, ...tls })
    if (setupSql)
      pool.pool.on('connection', (each) => each.query(setupSql, (error) => error && each.destroy()))
    return pool
  }
  const pool = open({ ...(ssl && { ssl }), ...socketOptions(uri, ssl?.verifyIdentity === true, sockets) })
  if (!isTlsOptional || !(await lacksTls(pool, needsAnswer))) return pool
  await pool.end()
  return open(socketOptions(uri, false, sockets))
}

/** Without `needsAnswer`, the first statement reports any other failure to connect. */
async function lacksTls(pool: MysqlPool, needsAnswer: boolean): Promise<boolean> {
  try {
    const connection = await pool.getConnection()
    connection.release()
    return false
  } catch (error) {
    if ((error as { readonly code?: unknown }).code === 'HANDSHAKE_NO_SSL_SUPPORT') return true
    if (!needsAnswer) return false
    await pool.end().catch(() => {})
    throw error
  }
}

/**
 * A statement that turns on autocommit, and makes the server end statements that pass a time limit. The driver's `timeout` ends
 * only the wait for the reply. MariaDB limits every statement. MySQL limits reads, and each wait for a lock in whole seconds.
 */
export function mysqlSetup(timeoutMs: number): string {
  const ms = Math.ceil(timeoutMs)
  const seconds = Math.max(1, Math.floor(ms / 1_000))
  // Only MariaDB runs the first comment, and only MySQL the second.
  return `set autocommit = 1, innodb_lock_wait_timeout = ${seconds}, lock_wait_timeout = ${seconds}
/*M!100101 , max_statement_time = ${ms / 1_000} */ /*!50708 , max_execution_time = ${ms} */`
}

/** Options of one query that override the row shape set in the URL: rows are flat objects. */
export function mysqlQuery(sql: string, timeoutMs: number): { sql: string; timeout: number } {
  const query = { sql, timeout: timeoutMs, rowsAsArray: false, nestTables: false }
  return query
}
