import { invalidOption, normalizeUrl } from '../base/index.ts'
import {
  engineError,
  engineUrl,
  type PostgresClient,
  type RedisClient,
  type Scheme,
  schemeOf,
  type TlsOptions,
} from '../engines/index.ts'
import { EtcdLocks } from './engines/etcd/etcd-locks.ts'
import { PostgresLocks } from './engines/postgres/postgres-locks.ts'
import { RedisLocks } from './engines/redis/redis-locks.ts'
import { ZooKeeperLocks } from './engines/zookeeper/zookeeper-locks.ts'
import type { FencedLease, Lease } from './lease.ts'
import type { Locks } from './locks.ts'
import { type LocksOptions, resolveLocksOptions } from './options.ts'
import { QueueLocks } from './recipes/queue-locks.ts'
import type { LockEngine } from './session/lock-session.ts'

/** What keeps the locks: a URL, or a client that you have, which is not closed. */
export type LocksTarget =
  | string
  | URL
  | { readonly redis: RedisClient }
  | {
      readonly postgres: PostgresClient
      /** Schema of the lock tables. Needed only in a database that has them in several schemas. */
      readonly schema?: string
    }

/** Targets whose locks have fencing tokens, as far as the type tells. */
type Fencing =
  | `${'zookeeper' | 'fenbu' | 'etcd' | 'postgres' | 'postgresql'}://${string}`
  | `embedded:${string}`
  | { readonly postgres: PostgresClient }

/** What an exclusive lock of a target is; of a URL that is known only at run time, a lease without a token. */
export type LeaseOf<To> = [To] extends [Fencing] ? FencedLease : Lease

/**
 * Locks of the engine that a URL names: `zookeeper://`, `fenbu://`, `etcd://`, `postgres://`, or `redis://`, which gives
 * no fencing tokens. Makes the object without I/O; the first lock connects, and `ready()` waits for that.
 *
 * ```ts
 * const locks = connect('zookeeper://zk1:2181,zk2:2181/shop')
 * const lease = await locks.lock('sku/42')
 * await lease.close()
 * await locks.close()
 * ```
 */
export function connect<const To extends LocksTarget>(
  to: To,
  options: LocksOptions = {},
): Locks<LeaseOf<To>> {
  const resolved = resolveLocksOptions(options)
  // What an engine does not give is not in the type either.
  return new QueueLocks(
    openEngine(normalizeUrl<LocksTarget>(to), resolved.tls),
    resolved,
  ) as Locks<Lease> as Locks<LeaseOf<To>>
}

export function openEngine(to: Exclude<LocksTarget, URL>, tls: TlsOptions | undefined): LockEngine {
  if (tls !== undefined && !/^(?:zookeeper|fenbu|etcd):/i.test(String(to)))
    throw invalidOption(
      'lock',
      'tls',
      tls,
      'with zookeeper:, fenbu: and etcd:; other URLs say it themselves, as rediss:',
    )
  if (typeof to === 'object' && to !== null && 'redis' in to) return new RedisLocks(to.redis)
  if (typeof to === 'object' && to !== null && 'postgres' in to)
    return new PostgresLocks(to.postgres, to.schema)
  const scheme: Scheme = schemeOf(to, 'lock')
  switch (scheme) {
    case 'zookeeper':
    case 'fenbu':
      return new ZooKeeperLocks(to, tls)
    case 'etcd':
      return new EtcdLocks(engineUrl(to), tls)
    case 'postgres':
    case 'postgresql':
      return new PostgresLocks(engineUrl(to))
    case 'redis':
    case 'rediss':
    case 'valkey':
    case 'valkeys':
      return new RedisLocks(engineUrl(to))
    default:
      throw engineError(
        'ENGINE_WRONG_ROLE',
        `${to} names no server that is running; connect() of fenbu starts embedded servers`,
      )
  }
}
