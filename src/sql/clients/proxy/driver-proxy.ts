import type { SqlDialect } from '../../../platform/engines/index.ts'
import type { Send, TransactionOptions } from '../orm.ts'
import { ignoreRelease, overriding, resultsOf } from './callbacks.ts'
import { mysqlCallbackProxy } from './mysql-connection.ts'
import { pgClientProxy } from './pg-client.ts'

/**
 * The proxy of a client of `pg` or a callback connection of `mysql2` for one transaction. Its statements pass through the guard
 * of `options`, if there is one, and its `release` does nothing.
 */
export function driverProxy(dialect: SqlDialect, connection: object, { guard }: TransactionOptions): object {
  if (!guard) return overriding(connection, { release: ignoreRelease })

  const driver = connection as { query(text: string, callback: unknown): unknown }
  const direct: Send = (text) => resultsOf((done) => driver.query(text, done))
  return (dialect === 'postgres' ? pgClientProxy : mysqlCallbackProxy)(connection, guard(direct))
}
