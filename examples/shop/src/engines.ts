import type { ConnectTargets } from 'fenbu'

/** The engines that a shop runs on. */
export interface Engines {
  /** Keeps the registry, the locks and the worker numbers of ids. */
  readonly coordination: string | undefined
  /** Carries the messages. Undefined: the same one, if it can. */
  readonly mq: string | undefined
  /** Keep the books. Undefined: two SQLite files of the run do. */
  readonly databases?: Databases
}

/** URLs of SQLite files or PostgreSQL databases; the stock may be in MariaDB, too. */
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
  const mq = urls.filter((url) => /^amqps?:\/\/[^/]/.test(url))
  const stores = urls.filter((url) => /^((postgres(ql)?|mysql|mariadb):\/\/[^/]|sqlite:\/\/.)/.test(url))
  const databases = databasesOf(stores)
  const known = coordination.length + mq.length + (databases ? stores.length : 0)
  if (coordination.length > 1 || mq.length > 1 || known < urls.length)
    throw new Error(
      `--engines is ${JSON.stringify(withoutSecrets(text))}; allowed: zookeeper://host:port,host:port/path ` +
        'or fenbu://host, amqp://user:password@host:port/virtual-host, and postgres://user:password@host/database or ' +
        'sqlite://FILE twice, for the orders and for the stock (which may be at mysql://user:password@host), or ' +
        'postgres://… once for both; all with a comma between them',
    )
  return { coordination: coordination[0], mq: mq[0], ...(databases && { databases }) }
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

/** Undefined if these cannot keep the books. Beside the orders lie the decisions, which MariaDB does not keep. */
function databasesOf([orders, stock = orders, ...more]: readonly string[]): Databases | undefined {
  if (orders === undefined || stock === undefined || more.length > 0 || isMariaDb(orders)) return undefined
  return orders === stock && orders.startsWith('sqlite:') ? undefined : { orders, stock }
}

export function isMariaDb(url: string): boolean {
  return /^(mysql|mariadb):/.test(url)
}

export function engineText({ coordination, mq, databases }: Engines): string {
  return [coordination, mq, databases?.orders, databases?.stock].filter((url) => url !== undefined).join(',')
}

/** What `connect` takes. */
export function targetsOf({ coordination, mq }: Engines): string | ConnectTargets {
  if (mq === undefined) return coordination ?? ''
  return { ...(coordination !== undefined && { coordination }), mq }
}

/** Whether registry and messages both have a place. A fenbu server is broker and coordinator in one. */
export function areComplete({ coordination, mq }: Engines): boolean {
  return coordination !== undefined && (mq !== undefined || coordination.startsWith('fenbu:'))
}

/** With the URL of a fenbu server for what is missing. */
export function completed(engines: Engines, server: string): Engines {
  if (engines.coordination === undefined) return { ...engines, coordination: server }
  // Its port knows each protocol.
  return { ...engines, mq: engines.mq ?? server.replace(/^fenbu:/, 'amqp:') }
}
