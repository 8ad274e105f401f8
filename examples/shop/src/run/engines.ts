import type { ConnectTargets } from 'fenbu'

/** The engines that a shop runs on. */
export interface Engines {
  /** Backend of the locks and the snowflake worker ids, and by default of the registry. */
  readonly coordination: string | undefined
  /** A registry on Redis, etcd, Consul or Nacos. */
  readonly registry?: string | undefined
  /** The message broker. If undefined, the coordinator serves as one when it is a fenbu server. */
  readonly mq: string | undefined
  /** The management API of the broker. Known only for the run's own fenbu server. */
  readonly management?: string
  /** If undefined, the run uses two SQLite files of its own. */
  readonly databases?: Databases
}

/** URLs of SQLite files, PostgreSQL databases, or MySQL or MariaDB servers. `orders` also holds the decision log. */
export interface Databases {
  readonly orders: string
  readonly stock: string
  /** The number of databases over which the orders are sharded; 0 or undefined if they are not. */
  readonly shards?: number | undefined
}

/** Reads one URL, or one for each kind with a comma between them. Each may name several hosts, with commas too. */
export function readEngines(text: string): Engines {
  const urls = splitUrls(text)
  const unescaped = urls.find((url) => /^\w+:\/\/[^/?#@]*:(?!\d+[/?])[^/?#@\]]*[/?#].*@/.test(url))
  if (unescaped !== undefined)
    throw new Error(
      `--engines: the password in ${withoutSecrets(unescaped)} has an unescaped character; percent-encode it (/ is %2F, ? is %3F, # is %23)`,
    )
  const coordination = urls.filter((url) => /^(fenbu|zookeeper):\/\/[^/]/.test(url))
  const registry = urls.filter((url) => /^((redis|valkey)s?|etcd|consul|nacos):\/\/[^/]/.test(url))
  const mq = urls.filter((url) => /^amqps?:\/\/[^/]/.test(url))
  const stores = urls.filter((url) => /^((postgres(ql)?|mysql|mariadb):\/\/[^/]|sqlite:\/\/.)/.test(url))
  const databases = databasesOf(stores)
  const known = coordination.length + registry.length + mq.length + (databases ? stores.length : 0)
  if (coordination.length > 1 || registry.length > 1 || mq.length > 1 || known < urls.length)
    throw new Error(
      `--engines is ${JSON.stringify(withoutSecrets(text))}; allowed: zookeeper://host:port,host:port/path ` +
        'or fenbu://host; a registry at redis://host, etcd://host, consul://host or nacos://host; ' +
        'amqp://user:password@host:port/virtual-host, and postgres://user:password@host/database, ' +
        'mysql://user:password@host, mariadb://… or sqlite://FILE twice, for the orders and for the stock, or ' +
        'one database server for both; all with a comma between them',
    )
  return {
    coordination: coordination[0],
    mq: mq[0],
    ...(registry[0] && { registry: registry[0] }),
    ...(databases && { databases }),
  }
}

/** The URLs of a list, without surrounding space and with lower-case schemes. */
function splitUrls(text: string): readonly string[] {
  return text
    .split(/,(?=\s*[a-z]+:\/\/)/i)
    .map((url) => url.trim().replace(/^[a-z]+:/i, (scheme) => scheme.toLowerCase()))
}

/** One URL or a list of them for display: without user, password and query, which may hold a password too. */
export function withoutSecrets(text: string): string {
  return splitUrls(text)
    .map((url) => url.replace(/^(\w+:\/\/)?(?:.*\?.*=.*@.*|.*@)/s, '$1').replace(/[?#].*/s, ''))
    .join(',')
}

/** Returns undefined for an unusable combination. */
function databasesOf([orders, stock = orders, ...more]: readonly string[]): Databases | undefined {
  if (orders === undefined || stock === undefined || more.length > 0) return undefined
  return orders === stock && orders.startsWith('sqlite:') ? undefined : { orders, stock }
}

/** True for MySQL and MariaDB. */
export function isMySql(url: string): boolean {
  return /^(mysql|mariadb):/.test(url)
}

export function engineText({ coordination, registry, mq, databases }: Engines): string {
  return [coordination, registry, mq, databases?.orders, databases?.stock]
    .filter((url) => url !== undefined)
    .join(',')
}

/** Converts the engines to the first argument of `connect`. */
export function targetsOf({ coordination, registry, mq }: Engines): string | ConnectTargets {
  if (mq === undefined && registry === undefined) return coordination ?? ''
  // A fenbu server is a broker, too.
  const broker = mq ?? coordination
  return {
    ...(coordination && { coordination, ids: coordination }),
    ...(registry && { registry }),
    ...(broker && { mq: broker }),
  }
}

/** True if there is both a coordinator and a broker. A fenbu server is both. */
export function areComplete({ coordination, mq }: Engines): boolean {
  return coordination !== undefined && (mq !== undefined || coordination.startsWith('fenbu:'))
}

/** Fills in the missing engine with the URL of a fenbu server. */
export function completed(engines: Engines, server: string): Engines {
  if (engines.coordination === undefined) return { ...engines, coordination: server }
  // A fenbu server speaks all protocols on one port.
  return engines.mq === undefined
    ? { ...engines, mq: server.replace(/^fenbu:/, 'amqp:'), management: server }
    : engines
}
