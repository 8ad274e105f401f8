import { listRunningStatements, type RunningStatement } from '../abandoned-statements.ts'
import type { OwnedSockets } from '../owned-sockets.ts'
import { type MysqlConnection, mysqlQuery, openMysqlPool } from './mysql.ts'
import { mysqlRows } from './statements.ts'

/** Lists the server's statements on a connection of its own. */
export async function runningOnMysql(
  url: string,
  sockets: OwnedSockets,
  connectTimeoutMs: number,
): Promise<readonly RunningStatement[]> {
  const pool = await openMysqlPool(url, { connectTimeout: connectTimeoutMs }, undefined, sockets)
  let connection: MysqlConnection | undefined
  try {
    const pooled = await pool.getConnection()
    connection = pooled
    return await listRunningStatements('mysql', async (text) =>
      mysqlRows((await pooled.query(mysqlQuery(text, 0)))[0]),
    )
  } catch (error) {
    connection?.destroy()
    throw error
  } finally {
    pool.end().catch(() => {})
  }
}
