import type { LocksTarget } from '../../lock/index.ts'
import { normalizeUrl } from '../../platform/base/index.ts'
import { checkRedisClient, engineUrl, type TlsOptions } from '../../platform/engines/index.ts'
import { openMysqlStore } from './mysql.ts'
import { openRedisStore } from './redis.ts'
import { openSqliteStore } from './sqlite.ts'
import type { Store } from './store.ts'

/** Returns a function that opens the target's store, or undefined if the target allocates through locks. */
export function storeOf(
  target: LocksTarget,
  createsTables = true,
  tls?: TlsOptions,
): (() => Promise<Store>) | undefined {
  const to = normalizeUrl<LocksTarget>(target)
  if (to instanceof Object && 'redis' in to) {
    const client = checkRedisClient('ids', to.redis)
    return () => openRedisStore(client)
  }
  if (typeof to !== 'string') return undefined
  if (/^(redis|valkey)s?:/i.test(to)) return () => openRedisStore(engineUrl(to), tls)
  if (/^(mysql|mariadb):/i.test(to)) return () => openMysqlStore(to, createsTables)
  return /^sqlite:/i.test(to) ? () => openSqliteStore(to, createsTables) : undefined
}
