import { loadDriver } from '../driver.ts'
import { parseMysqlUrl } from './url.ts'

const DRIVER = { scheme: 'mysql', name: 'mysql', driver: 'mysql2' }
const CONNECT_TIMEOUT_MS = 5_000

interface MysqlPool {
  getConnection(): Promise<{
    query(statement: { sql: string; timeout: number }): Promise<readonly [result: unknown, fields: unknown]>
    release(): void
    destroy(): void
  }>
  query(
    statement: string | { sql: string; timeout: number },
  ): Promise<readonly [rows: unknown, fields: unknown]>
  end(): Promise<void>
}

/** A pool of connections to a database of MariaDB, for tools and ids; an application has its own. */
export async function openMysqlPool(url: string): Promise<MysqlPool> {
  const { uri, ssl, isTlsOptional } = parseMysqlUrl(url)
  const { createPool } = await loadDriver(DRIVER, () => import('mysql2/promise'))
  const options = { uri, connectTimeout: CONNECT_TIMEOUT_MS }
  const pool = createPool({ ...options, ...(ssl && { ssl }) })
  if (!isTlsOptional || !(await lacksTls(pool))) return pool
  await pool.end()
  return createPool(options)
}

/** The first statement reports any other failure to connect. */
async function lacksTls(pool: MysqlPool): Promise<boolean> {
  try {
    const connection = await pool.getConnection()
    connection.release()
    return false
  } catch (error) {
    return (error as { readonly code?: unknown }).code === 'HANDSHAKE_NO_SSL_SUPPORT'
  }
}

/** Options of one query that override the row shape set in the URL: rows are flat objects. */
export function mysqlQuery(sql: string, timeoutMs: number): { sql: string; timeout: number } {
  const query = { sql, timeout: timeoutMs, rowsAsArray: false, nestTables: false }
  return query
}
