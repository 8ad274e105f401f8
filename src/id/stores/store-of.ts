import type { LocksTarget } from '../../lock/index.ts'
import { openMysqlStore } from './mysql.ts'
import { openRedisStore } from './redis.ts'
import { openSqliteStore } from './sqlite.ts'
import type { Store } from './store.ts'

/** What opens the store that a target names; undefined if it is none, and its locks give out the numbers. */
export function storeOf(to: LocksTarget): (() => Promise<Store>) | undefined {
  if (typeof to !== 'string')
    return to instanceof Object && 'redis' in to ? () => openRedisStore(to.redis) : undefined
  if (/^(redis|valkey)s?:/i.test(to)) return () => openRedisStore(to)
  if (/^(mysql|mariadb):/i.test(to)) return () => openMysqlStore(to)
  return /^sqlite:/i.test(to) ? () => openSqliteStore(to) : undefined
}
