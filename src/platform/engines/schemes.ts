import { jobQueueHint, shown, withoutCredentials } from '../base/index.ts'
import type { EngineRole } from './engine.ts'
import { engineError } from './errors.ts'

type PostgresScheme = 'postgres' | 'postgresql'
type MysqlScheme = 'mysql' | 'mariadb'
type RedisScheme = 'redis' | 'rediss' | 'valkey' | 'valkeys'

/** The URL schemes that support each role. */
interface SchemesByRole {
  readonly coordination: 'zookeeper' | 'fenbu' | 'embedded'
  readonly registry:
    | 'zookeeper'
    | 'fenbu'
    | 'embedded'
    | 'static'
    | 'etcd'
    | 'consul'
    | 'nacos'
    | PostgresScheme
    | MysqlScheme
    | RedisScheme
  readonly lock: 'zookeeper' | 'fenbu' | 'embedded' | 'etcd' | PostgresScheme | MysqlScheme | RedisScheme
  readonly limits: 'fenbu' | 'embedded' | RedisScheme
  readonly mq: 'amqp' | 'amqps' | 'fenbu' | 'embedded'
}

export type Scheme = SchemesByRole[EngineRole]

interface SchemeRow {
  readonly roles: readonly EngineRole[]
  readonly example: string
}

/** The known schemes. SQLite has none of the roles, but other modules use it. */
const SCHEMES: Readonly<Record<Scheme | 'sqlite', SchemeRow>> = {
  fenbu: { roles: ['coordination', 'registry', 'lock', 'limits', 'mq'], example: 'fenbu://localhost' },
  embedded: { roles: ['coordination', 'registry', 'lock', 'limits', 'mq'], example: 'embedded:./data' },
  zookeeper: { roles: ['coordination', 'registry', 'lock'], example: 'zookeeper://zk1:2181,zk2:2181/shop' },
  static: { roles: ['registry'], example: 'static:order=127.0.0.1:7001,127.0.0.1:7002' },
  amqp: { roles: ['mq'], example: 'amqp://user:password@rabbit:5672/shop' },
  amqps: { roles: ['mq'], example: 'amqps://user:password@rabbit/shop' },
  etcd: { roles: ['registry', 'lock'], example: 'etcd://etcd1:2379,etcd2:2379' },
  consul: { roles: ['registry'], example: 'consul://localhost:8500' },
  nacos: { roles: ['registry'], example: 'nacos://localhost:8848' },
  postgres: { roles: ['registry', 'lock'], example: 'postgres://user@host/database' },
  postgresql: { roles: ['registry', 'lock'], example: 'postgresql://user@host/database' },
  mysql: { roles: ['registry', 'lock'], example: 'mysql://user@host/database' },
  mariadb: { roles: ['registry', 'lock'], example: 'mariadb://user@host/database' },
  redis: { roles: ['registry', 'lock', 'limits'], example: 'redis://cache:6379' },
  rediss: { roles: ['registry', 'lock', 'limits'], example: 'rediss://cache:6380' },
  valkey: { roles: ['registry', 'lock', 'limits'], example: 'valkey://cache:6379' },
  valkeys: { roles: ['registry', 'lock', 'limits'], example: 'valkeys://cache:6380' },
  sqlite: { roles: [], example: 'sqlite:shop.db' },
}

/** Returns the scheme of a URL, and checks that it supports the role. */
export function schemeOf<Role extends EngineRole>(url: unknown, role: Role): SchemesByRole[Role] {
  const scheme =
    typeof url === 'string' ? /^([a-z][a-z0-9+.-]*):/i.exec(url.trim())?.[1]?.toLowerCase() : undefined
  if (scheme === undefined)
    throw engineError(
      'ENGINE_URL_INVALID',
      `${role} ${shownUrl(url)} is not a URL; write for example ${examples(role)}`,
    )
  if (!Object.hasOwn(SCHEMES, scheme)) throw unknownScheme(scheme, url as string, role)
  if (canServeAs(scheme as Scheme, role)) return scheme as SchemesByRole[Role]

  throw engineError(
    'ENGINE_WRONG_ROLE',
    `${scheme}: cannot serve as ${role} (${shownUrl(url)}); write for example ${examples(role)}${role === 'mq' ? jobQueueHint(url as string) : ''}`,
  )
}

/** True if the scheme supports the role. */
export function canServeAs(scheme: Scheme, role: EngineRole): boolean {
  return SCHEMES[scheme].roles.includes(role)
}

function unknownScheme(scheme: string, url: string, role: EngineRole): Error {
  return engineError(
    'ENGINE_SCHEME_UNKNOWN',
    `${role} ${shownUrl(url)}: there is no engine ${scheme}:;${schemeHint(url)} as ${role} it takes ${examples(role)}${role === 'mq' ? jobQueueHint(url) : ''}`,
  )
}

/** In `host:port` without a scheme, the host is parsed as the scheme. */
function schemeHint(url: string): string {
  if (url.startsWith('dns:')) return ' for discovery by DNS write static:service=dns:name:port;'
  if (url.startsWith('rabbitmq:')) return ' for RabbitMQ write amqp://;'
  if (url.startsWith('eureka://')) return ' Eureka works with openSpringRegistry of fenbu/spring-cloud;'
  return /^[\w.-]+:\d+$/.test(url) ? ` for a fenbu server there write fenbu://${url};` : ''
}

function examples(role: EngineRole): string {
  return Object.values(SCHEMES)
    .filter((row) => row.roles.includes(role))
    .map((row) => row.example)
    .join(', ')
}

function shownUrl(url: unknown): string {
  return typeof url === 'string' ? JSON.stringify(withoutCredentials(url)) : shown(url)
}

export function isPostgres(url: string): boolean {
  return /^\s*postgres(?:ql)?:/i.test(url)
}

/** True for the URLs of MySQL and MariaDB. */
export function isMysql(url: string): boolean {
  return /^\s*(?:mysql|mariadb):/i.test(url)
}

export function isNacos(url: string): boolean {
  return /^\s*nacos:/i.test(url)
}

/** True for the URLs of Redis and Valkey that use TLS. */
export function isSecureRedis(to: unknown): to is string {
  return typeof to === 'string' && /^(?:redis|valkey)s:/i.test(to)
}

/** True for the URLs of Redis, Valkey and AMQP that never use TLS. */
export function isUnencryptedScheme(to: unknown): boolean {
  return typeof to === 'string' && /^\s*(?:redis|valkey|amqp):/i.test(to)
}

/** The error for an `embedded:` URL where a server is needed. */
export function notRunning(url: string): Error {
  return engineError(
    'ENGINE_WRONG_ROLE',
    `${url} is not a running server; use connect() of fenbu to start an embedded one`,
  )
}
