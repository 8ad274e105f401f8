import { mysqlRows, mysqlStatement } from '../../engines/index.ts'
import type { Session } from '../database.ts'
import type { MysqlPool } from '../handle.ts'
import { revocable } from '../revocable.ts'

interface PoolConnection {
  query(text: string): Promise<readonly [rows: unknown, fields: unknown]>
  release(): void
  destroy(): void
}

export async function mariadbSession(pool: MysqlPool): Promise<Session> {
  const connection = (await pool.getConnection()) as PoolConnection
  // The driver may never answer what was asked of a connection that it has destroyed.
  const unanswered = new Set<() => void>()
  return {
    handle: connection,
    lend: (revocation) =>
      revocable(
        connection,
        revocation,
        (answer) =>
          new Promise((resolve, reject) => {
            const refuse = (): void => reject(revocation())
            unanswered.add(refuse)
            void answer.then(resolve, reject).then(() => unanswered.delete(refuse))
          }),
      ),
    async query<Row>(text: string, values: readonly unknown[] = []) {
      const [result] = await connection.query(mysqlStatement(text, values))
      return mysqlRows<Row>(result)
    },
    release(isLost) {
      if (!isLost) return connection.release()
      connection.destroy()
      for (const refuse of unanswered) refuse()
    },
  }
}
