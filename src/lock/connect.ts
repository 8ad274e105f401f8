import { invalidOption, normalizeUrl, withoutCredentials } from '../platform/base/index.ts'
import {
  checkRedisClient,
  engineError,
  engineUrl,
  parseEtcdUrl,
  type RedisClient,
  type Scheme,
  schemeOf,
} from '../platform/engines/index.ts'
import type { TlsOptions } from '../platform/host/index.ts'
import { checkSchemaName, schemaParameterOf } from '../sql/index.ts'
import { LazyEngine } from './engines/lazy-engine.ts'
import type { FencedLease, Lease } from './lease.ts'
import type { Locks } from './locks.ts'
import { type LocksOptions, type ResolvedLocksOptions, resolveLocksOptions } from './options.ts'
import { QueueLocks } from './recipes/queue-locks.ts'
import type { LockDriver, LockEngine } from './session/lock-session.ts'

/** The engine that stores the locks: a URL, or an `ioredis` client, which fenbu never closes. */
export type LocksTarget = string | URL | { readonly redis: RedisClient }

/** Targets whose type shows that they issue fencing tokens. */
type Fencing =
  | `${'zookeeper' | 'fenbu' | 'etcd' | 'postgres' | 'postgresql' | 'mysql' | 'mariadb'}://${string}`
  | `embedded:${string}`

/** Type of an exclusive lock on a target. A URL that is known only at run time gives a `Lease`; see `fenced`. */
export type LeaseOf<To> = [To] extends [Fencing] ? FencedLease : Lease

/**
 * Creates the locks of the engine at a URL: `zookeeper://`, `fenbu://`, `etcd://`, `postgres://`, `mysql://`,
 * `mariadb://`, or `redis://` (no fencing tokens). Does no I/O: the first lock connects, or call `ready()`.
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
  // The cast hides `token` for engines that issue none.
  return new QueueLocks(
    openEngine(normalizeUrl<LocksTarget>(to), resolved),
    resolved,
  ) as Locks<Lease> as Locks<LeaseOf<To>>
}

/** Checks the target at once. The driver and the engine's client are loaded for the first session. */
export function openEngine(
  to: Exclude<LocksTarget, URL>,
  { tls, createTables = true, allowEviction = false }: Partial<ResolvedLocksOptions> = {},
): LockEngine {
  if (tls !== undefined && !/^(?:zookeeper|fenbu|etcd|rediss|valkeys):/i.test(String(to)))
    throw invalidOption(
      'lock',
      'tls',
      tls,
      'with zookeeper:, fenbu:, etcd: and rediss:; other engines enable TLS in the URL',
    )
  if (typeof to === 'object' && to !== null && 'redis' in to)
    return redisEngine(checkRedisClient('lock', to.redis), undefined, allowEviction)
  if ('postgres' in Object(to))
    throw invalidOption(
      'lock',
      'postgres',
      Object(to).postgres,
      'none, because a rollback on a pg client would free held locks; pass its URL instead, with ?fenbu_schema=NAME for a schema',
    )
  const scheme: Scheme = schemeOf(to, 'lock')
  switch (scheme) {
    case 'zookeeper':
    case 'fenbu':
      return zooKeeperEngine(to, tls)
    case 'etcd':
      return etcdEngine(engineUrl(to), tls)
    case 'postgres':
    case 'postgresql':
      return postgresEngine(engineUrl(to), createTables)
    case 'mysql':
    case 'mariadb':
      return mysqlEngine(engineUrl(to), createTables)
    case 'redis':
    case 'rediss':
    case 'valkey':
    case 'valkeys':
      return redisEngine(engineUrl(to), tls, allowEviction)
    default:
      throw engineError(
        'ENGINE_WRONG_ROLE',
        `${to} is not a running server; use connect() of fenbu to start an embedded one`,
      )
  }
}

function zooKeeperEngine(url: string, tls: TlsOptions | undefined): LockEngine {
  return new LazyEngine(withoutCredentials(url), async () => {
    const { ZooKeeperLocks } = await import('./engines/zookeeper/zookeeper-locks.ts')
    return new ZooKeeperLocks(url, tls)
  })
}

function etcdEngine(url: string, tls: TlsOptions | undefined): LockEngine {
  // `connect` throws for an invalid URL, instead of leaving that to the first lock.
  parseEtcdUrl(url)
  return new LazyEngine(withoutCredentials(url), async () => {
    const { EtcdLocks } = await import('./engines/etcd/etcd-locks.ts')
    return new EtcdLocks(url, tls)
  })
}

/** A URL names its schema with the parameter `fenbu_schema`. */
function postgresEngine(url: string, createTables: boolean): LockEngine {
  const schema = checkSchemaName('lock', schemaParameterOf(url))
  const load = async (): Promise<LockDriver> => {
    const { PostgresLocks } = await import('./engines/postgres/postgres-locks.ts')
    return new PostgresLocks(url, schema, createTables)
  }
  return new LazyEngine(withoutCredentials(url), load, { rewritesQueues: true })
}

function mysqlEngine(url: string, createTables: boolean): LockEngine {
  const load = async (): Promise<LockDriver> => {
    const { MysqlLocks } = await import('./engines/mysql/mysql-locks.ts')
    return new MysqlLocks(url, createTables)
  }
  return new LazyEngine(withoutCredentials(url), load, { rewritesQueues: true })
}

function redisEngine(
  to: string | RedisClient,
  tls: TlsOptions | undefined,
  allowEviction: boolean,
): LockEngine {
  const shown = typeof to === 'string' ? withoutCredentials(to) : 'redis: a client that was handed in'
  return new LazyEngine(shown, async () => {
    const { RedisLocks } = await import('./engines/redis/redis-locks.ts')
    return new RedisLocks(to, tls, allowEviction)
  })
}
