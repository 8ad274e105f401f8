import mysql from 'mysql2/promise'
import pg from 'pg'
import { onTestFinished } from 'vitest'
import { sharedMariaDb, sharedPostgres } from '../interop/shared-engines.ts'

/** A pool on a new PostgreSQL database, or on that of `connectionString`. */
export async function openPgPool(options: pg.PoolConfig = {}): Promise<pg.Pool> {
  const connectionString = options.connectionString ?? (await sharedPostgres()).url
  const pool = new pg.Pool({ connectionString, ...options })
  onTestFinished(() => (pool.ending ? undefined : pool.end()))
  return pool
}

/** A pool on a new MariaDB or MySQL database, or on that of `uri`. Each connection first runs `settings`. */
export async function openMysqlPool(
  options: mysql.PoolOptions = {},
  settings: readonly string[] = [],
): Promise<mysql.Pool> {
  const pool = mysql.createPool({ uri: options.uri ?? (await sharedMariaDb()).url, ...options })
  pool.pool.on('connection', (connection) => {
    for (const text of settings) connection.query(text)
  })
  onTestFinished(() => pool.end())
  return pool
}
