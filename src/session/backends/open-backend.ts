import {
  checkKnownOptions,
  invalidOption,
  normalizeUrl,
  optionError,
  withoutCredentials,
} from '../../platform/base/index.ts'
import { engineError, engineUrl, isSecureRedis, type RedisClient } from '../../platform/engines/index.ts'
import type { Backend, BackendOptions } from './backend.ts'

/** A Redis or Valkey URL, or the application's `ioredis` client, which may use Sentinel or be a `Cluster`. */
export type RedisTarget = string | URL | { readonly redis: RedisClient }

/** A `fenbu:`, `redis:`, `valkey:`, `postgres:`, `mysql:`, `mariadb:` or `sqlite:` URL, or an `ioredis` client. */
export type SessionsTarget = RedisTarget

const EXAMPLES =
  'fenbu://host, redis://cache:6379, postgres://user@host/database, mysql://user@host/database or sqlite:sessions.db'

/** Creates the back end of a target and loads its driver, without contacting it. */
export async function openBackend(target: SessionsTarget, options: BackendOptions): Promise<Backend> {
  const redis = redisOf(target)
  if (redis !== undefined) return (await import('./redis.ts')).openRedisBackend(redis, options)
  const url = engineUrl(target as string | URL)
  switch (/^[a-z][a-z0-9+.-]*(?=:)/i.exec(url)?.[0].toLowerCase()) {
    case 'fenbu':
      return (await import('./fenbu.ts')).openFenbuBackend(url, options)
    case 'postgres':
    case 'postgresql':
      return (await import('./postgres.ts')).openPostgresBackend(url, options)
    case 'mysql':
    case 'mariadb':
      return (await import('./mysql.ts')).openMysqlBackend(url, options)
    case 'sqlite':
      return (await import('./sqlite.ts')).openSqliteBackend(url, options)
    case undefined:
      throw engineError('ENGINE_URL_INVALID', `${shownUrl(url)} is not a URL; write for example ${EXAMPLES}`)
    case 'embedded':
      throw engineError(
        'ENGINE_WRONG_ROLE',
        `${url} is not a running server; use connect() of fenbu to start an embedded one, and then app.sessions()`,
      )
    default:
      throw engineError('ENGINE_WRONG_ROLE', `${shownUrl(url)} cannot store sessions; use ${EXAMPLES}`)
  }
}

/** Returns the Redis URL or client of a target, or undefined for another URL. */
export function redisOf(target: SessionsTarget): string | RedisClient | undefined {
  const to = normalizeUrl<{ readonly redis: RedisClient }>(target)
  if (typeof to === 'string') return /^(redis|valkey)s?:/i.test(to) ? engineUrl(to) : undefined
  if (typeof to !== 'object' || to === null || !('redis' in to))
    throw invalidOption('sessions', 'the store', to, `{ redis: client }, or a URL such as ${EXAMPLES}`)
  checkKnownOptions('sessions', to, ['redis'])
  if (typeof to.redis?.evalsha !== 'function')
    throw invalidOption(
      'sessions',
      'redis',
      to.redis,
      'an ioredis client; if you use node-redis, pass the URL instead',
    )
  return to.redis
}

/** Refuses TLS options for a target that would ignore them. */
export function checkTakesTls(where: string, target: SessionsTarget | undefined): void {
  const to = normalizeUrl(target)
  if (isSecureRedis(to) || (typeof to === 'string' && /^fenbu:/i.test(to))) return
  throw optionError(
    'OPTION_INVALID',
    `${where}: tls applies only to fenbu: and rediss: URLs, so remove it; a database takes its TLS parameters from its URL, and a client has its own settings`,
  )
}

function shownUrl(url: string): string {
  return JSON.stringify(withoutCredentials(url))
}
