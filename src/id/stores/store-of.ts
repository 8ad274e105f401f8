import type { LocksTarget } from '../../lock/index.ts'
import { normalizeUrl } from '../../platform/base/index.ts'
import { checkRedisClient, engineUrl } from '../../platform/engines/index.ts'
import type { TlsOptions } from '../../platform/host/index.ts'
import type { Store } from './store.ts'

/** Returns a function that loads and opens the target's store, or undefined if the target allocates through locks. */
export function storeOf(
  target: LocksTarget,
  createsTables = true,
  tls?: TlsOptions,
): (() => Promise<Store>) | undefined {
  const to = normalizeUrl<LocksTarget>(target)
  if (to instanceof Object && 'redis' in to) {
    const client = checkRedisClient('ids', to.redis)
    return async () => (await import('./redis.ts')).openRedisStore(client)
  }
  if (typeof to !== 'string') return undefined
  if (/^(redis|valkey)s?:/i.test(to))
    return async () => (await import('./redis.ts')).openRedisStore(engineUrl(to), tls)
  if (/^(mysql|mariadb):/i.test(to))
    return async () => (await import('./mysql.ts')).openMysqlStore(to, createsTables)
  if (/^sqlite:/i.test(to))
    return async () => (await import('./sqlite.ts')).openSqliteStore(to, createsTables)
  return undefined
}
