import { abortable } from '../../../platform/base/index.ts'
import { MYSQL_RESTORE_IDLE_LIMIT, mysqlIdleLimit } from '../../connection/index.ts'
import { poolObserver } from '../bypass/driver-pool.ts'
import { isReadOnlyError } from '../driver-error.ts'
import { behindSavepoint } from '../open-check.ts'
import type { Orm, Query, Send, TransactionOptions } from '../orm.ts'
import { mysqlConnectionProxy } from '../proxy/mysql-connection.ts'
import { hasMethods } from '../shape.ts'
import { mysqlRowsOf } from '../write-result.ts'

interface Pool {
  getConnection(): Promise<Connection>
}

interface Connection {
  /** The callback connection beneath it. */
  readonly connection: object
  query(
    statement: string | object,
    values?: readonly [],
  ): Promise<readonly [result: unknown, fields: unknown]>
  release(): void
  destroy(): void
}

/** Overrides every option of the pool that changes the shape of rows. Only a function overrides a `typeCast` function. */
export const PLAIN_ROWS = {
  rowsAsArray: false,
  nestTables: false,
  typeCast: (_: unknown, next: () => unknown): unknown => next(),
}

export function isMysqlPool(client: object): boolean {
  return hasMethods(client, 'getConnection', 'query', 'execute')
}

/** The adapter for a pool of `mysql2`, with promises or callbacks. A transaction is a connection after BEGIN. */
export function mysqlOrm(client: object): Orm {
  const pool = withPromises<Pool>(client)
  const checkout = [corePoolOf(client), 'getConnection'] as const
  return {
    name: 'mysql2',
    dialect: 'mysql',
    checkout,
    observer: poolObserver(checkout),
    queryIn: async (connection) =>
      hasMethods(connection, 'query', 'beginTransaction') ? mysqlQuery(connection) : undefined,
    insertIn: async (connection) => mysqlInsert(connection),

    transaction: (work, options = {}) =>
      lend(pool, options, async (connection, send) => {
        const { isolation, signal, guard } = options
        if (isolation) await send(`set transaction isolation level ${isolation}`)
        await send('begin')
        const lent = guard ? mysqlConnectionProxy(connection, guard(send)) : connection
        const result = await abortable(work(lent), signal)
        await send('commit and no chain no release')
        return result
      }),

    withConnection: (work, signal) =>
      lend(pool, { signal }, (connection) => abortable(work(mysqlQuery(connection)), signal)),
  }
}

/** Lends a connection to `transact`. After a failure it is rolled back, or else destroyed. */
async function lend<Result>(
  pool: Pool,
  { signal, stopper, idleMs }: TransactionOptions,
  transact: (connection: Connection, send: Send) => Promise<Result>,
): Promise<Result> {
  const connection = await pool.getConnection()
  if (signal?.aborted) connection.release()
  signal?.throwIfAborted()
  const send = async (text: string): Promise<unknown> => {
    signal?.throwIfAborted()
    return abortable(connection.query(text), signal)
  }
  const release = async (): Promise<void> => {
    if (idleMs === undefined) return connection.release()
    await send(MYSQL_RESTORE_IDLE_LIMIT).then(
      () => connection.release(),
      () => connection.destroy(),
    )
  }

  let stop: (() => void) | undefined
  try {
    if (stopper) stop = await abortable(stopper(connection.connection), signal)
    if (idleMs !== undefined) await send(mysqlIdleLimit(idleMs))
    const result = await transact(connection, send)
    await release()
    return result
  } catch (error) {
    await send('rollback and no chain no release').then(
      () => (isReadOnlyError('mysql', error) ? connection.destroy() : release()),
      () => {
        connection.destroy()
        if (signal?.aborted) stop?.()
      },
    )
    throw error
  }
}

export function mysqlQuery(connection: object): Query {
  return async (sql) => {
    // A list of values turns `namedPlaceholders` off.
    const [result] = await withPromises<Connection>(connection).query({ sql, ...PLAIN_ROWS }, [])
    return mysqlRowsOf(result)
  }
}

/** See `Orm.insertIn`. */
export function mysqlInsert(connection: object): Query | undefined {
  const checked = behindSavepoint(connection)
  return checked && mysqlQuery(checked)
}

/** The callback pool beneath a pool of `mysql2`. Every checkout goes through its `getConnection`. */
export function corePoolOf(pool: object): object {
  return (pool as { readonly pool?: object }).pool ?? pool
}

function withPromises<Wrapper>(target: object): Wrapper {
  return (target as { promise?(): Wrapper }).promise?.() ?? (target as Wrapper)
}
