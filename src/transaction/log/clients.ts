// Recognises the clients that can hold the decision log by their members, so that no driver has to be loaded.
import { invalidOption, withoutCredentials } from '../../platform/base/index.ts'
import { hasMethods } from '../../sql/clients/internal.ts'
import type { MysqlClient } from '../resource/handle.ts'
import { SqliteFile } from '../resource/sqlite/sqlite-file.ts'

/** Fails with `OPTION_INVALID` unless the value is the URL or a client of a store that can hold the log. */
export function checkLog(where: string, log: unknown): void {
  if (isLog(log)) return
  throw invalidOption(
    where,
    'log',
    typeof log === 'string' ? withoutCredentials(log) : log,
    'the URL of a PostgreSQL, MySQL or MariaDB database or an SQLite file, of fenbu or ZooKeeper, or a client of one of them (of pg or mysql2/promise, and not of an ORM)',
  )
}

/** True for a pool or a connection of any MySQL driver. An application's wrapper of `pg` may have the other two methods. */
export function isMysqlClient(log: object): log is MysqlClient {
  return hasMethods(log, 'escapeId') && ('getConnection' in log || 'beginTransaction' in log)
}

function isLog(log: unknown): boolean {
  // The PostgreSQL driver accepts any string, and would connect to its default host.
  if (typeof log === 'string')
    return /^(postgres|postgresql|mysql|mariadb|sqlite|fenbu|zookeeper|embedded):/.test(log)

  const client: object = Object(log)
  if (client instanceof SqliteFile || 'multi' in client) return true
  // TypeORM, Sequelize and Drizzle have `query` too.
  if (!isMysqlClient(client)) return hasMethods(client, 'query', 'on')
  // Excludes the package `mysql`, `mysql2` with callbacks, and the package `mariadb`, whose results differ.
  return 'execute' in client && !('promise' in client) && !('batch' in client)
}
