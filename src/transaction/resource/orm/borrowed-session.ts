import type { SqlDialect } from '../../../platform/engines/index.ts'
import {
  type BorrowedConnection,
  hasMethods,
  mysqlConnectionOf,
  releasePgClient,
  unsupported,
} from '../../../sql/clients/internal.ts'
import type { Session } from '../../../sql/internal.ts'
import { inContext, NO_CONTEXT } from '../../../sql/internal.ts'
import { mysqlSession } from '../mysql/session.ts'
import { type PoolClient, postgresSession } from '../postgres/session.ts'

/**
 * A session on a driver connection from the pool of Drizzle, TypeORM or Knex. The application gets a transaction of that
 * ORM, whose statements pass through the driver's proxy.
 */
export async function borrowedSession(dialect: SqlDialect, borrowed: BorrowedConnection): Promise<Session> {
  const session = dialect === 'postgres' ? onPostgres(borrowed) : await onMysql(borrowed)
  return {
    ...session,
    lend(revocation) {
      const lent = session.lend(revocation) as { readonly connection: object }
      const proxy = dialect === 'postgres' ? lent : lent.connection
      return session.guard!.adoptBegin(() => inContext(NO_CONTEXT, () => borrowed.bind(proxy)))
    },
  }
}

function onPostgres(borrowed: BorrowedConnection): Session {
  return postgresSession(borrowed.connection as PoolClient, (isLost) => releasePgClient(borrowed, isLost))
}

async function onMysql(borrowed: BorrowedConnection): Promise<Session> {
  if (!hasMethods(borrowed.connection, 'promise')) {
    borrowed.release()
    throw unsupported(
      'transaction connect: a database',
      'an ORM on the driver mysql',
      'configure it with mysql2',
    )
  }
  return mysqlSession({ getConnection: async () => mysqlConnectionOf(borrowed) }, borrowed.connection)
}
