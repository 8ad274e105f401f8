import { mysqlOrm } from './adapters/mysql2.ts'
import { type PgClient, pgOrm } from './adapters/pg.ts'
import type { Orm, PooledConnection } from './orm.ts'
import { hasMethods } from './shape.ts'

/**
 * The adapter of the plain driver on the ORM's pool. Unlike the ORM, it destroys a connection that does not answer. Undefined
 * if the ORM does not expose its connections, or they are neither of `pg` nor of `mysql2`.
 */
export async function driverBeneath({ dialect, take }: Orm): Promise<Orm | undefined> {
  if (take === undefined || dialect === 'sqlite') return undefined
  if (dialect === 'postgres') return pgOrm({ connect: async () => pgClientOf(await take()) })
  const sample = await take()
  sample.release()
  if (!hasMethods(sample.connection, 'promise')) return undefined
  return mysqlOrm({ getConnection: async () => mysqlConnectionOf(await take()) })
}

/** The connection as a `Pool` of `pg` would lend it. */
function pgClientOf(pooled: PooledConnection): PgClient {
  const client = pooled.connection as PgClient
  return {
    query: (statement) => client.query(statement),
    escapeLiteral: (text) => client.escapeLiteral(text),
    on: (event, listener) => client.on(event, listener),
    off: (event, listener) => client.off(event, listener),
    release: (isLost) => releasePgClient(pooled, isLost === true),
  }
}

export function releasePgClient({ connection, release }: PooledConnection, isLost: boolean): void {
  if (isLost) void (connection as { end(): Promise<void> }).end().then(release, release)
  else release()
}

/** The connection as a pool of `mysql2/promise` would lend it. */
export function mysqlConnectionOf({ connection, release }: PooledConnection): object {
  const core = connection as { promise(): object; destroy(): void }
  const destroy = (): void => {
    core.destroy()
    release()
  }
  return Object.assign(core.promise(), { release, destroy })
}
