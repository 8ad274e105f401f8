import { loadDriver } from './driver.ts'

const DRIVER = { scheme: 'mysql', name: 'mysql', driver: 'mysql2' }
const CONNECT_TIMEOUT_MS = 5_000

interface MysqlPool {
  getConnection(): Promise<{
    query(statement: { sql: string; timeout: number }): Promise<readonly [result: unknown, fields: unknown]>
    release(): void
    destroy(): void
  }>
  query(text: string): Promise<readonly [rows: unknown, fields: unknown]>
  end(): Promise<void>
}

/** A pool of connections to a database of MariaDB, for tools and ids; an application has its own. */
export async function openMysqlPool(url: string): Promise<MysqlPool> {
  const { createPool } = await loadDriver(DRIVER, () => import('mysql2/promise'))
  return createPool({ uri: url, connectTimeout: CONNECT_TIMEOUT_MS })
}
