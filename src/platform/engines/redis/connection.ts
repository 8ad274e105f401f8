import { isIP } from 'node:net'
import { runDetached } from '../../async-context/index.ts'
import { withoutCredentials } from '../../base/index.ts'
import { type Address, parseAddress, type TlsOptions } from '../../host/index.ts'
import { loadIoredis } from '../driver.ts'
import { invalidEngineUrl } from '../engine-url.ts'
import { engineError } from '../errors.ts'
import { ReplicaBackoff } from '../replica-backoff.ts'
import { nodeTlsOptions } from '../tls.ts'
import type { RedisClient } from './client.ts'
import { ownClusterOptions } from './cluster.ts'
import { parseRedisUrl } from './url.ts'

/** Creates a client that fenbu owns. It connects on its first command. A `Cluster` with a `seed` starts from that node alone. */
export type RedisClientFactory = (seed?: Address) => RedisClient

/** Creates the next client of a connection. */
export type CreateClient = (connection: RedisConnection) => RedisClient

/** The driver neither resends nor resubscribes: the caller decides what is repeated. */
const OWN_OPTIONS = {
  // After `disconnect`, the socket of a silent server keeps the process alive for this many ms.
  disconnectTimeout: 250,
  lazyConnect: true,
  enableOfflineQueue: true,
  maxRetriesPerRequest: 0,
  autoResendUnfulfilledCommands: false,
  autoResubscribe: false,
} as const

/** The driver prefers a parameter of the URL to an option, and reads it as text, so that even `false` would turn these on. */
const REFUSED_PARAMETERS = ['maxRetriesPerRequest', 'autoResendUnfulfilledCommands', 'autoResubscribe']

/** Time after which the next Sentinel is asked, in ms. Without it, a frozen one would block every new connection. */
const SENTINEL_TIMEOUT_MS = 500

/**
 * After `SENTINEL FAILOVER` the old primary accepts writes for some more seconds, and then discards them. With these options
 * the driver subscribes to the Sentinels' announcements and reconnects. By default it would resubscribe only after a minute.
 */
const FAILOVER_OPTIONS = { failoverDetector: true, sentinelReconnectStrategy: () => 500 } as const

/** The bytes that the client's current socket has read. Undefined for a `Cluster`, which has several. */
export function bytesReceivedBy(client: RedisClient): number | undefined {
  return (client as { readonly stream?: { readonly bytesRead?: number } }).stream?.bytesRead
}

/**
 * True for an application's client that fenbu only duplicates. A Sentinel client without the failover detector stays with the old
 * primary after a planned failover. A `Cluster` resends its commands after a failover, long after their callers have given up,
 * and only disconnecting it prevents that. With auto-pipelining it also fails the application's commands together with fenbu's.
 */
export function needsSubstitute({ isCluster, options }: RedisClient): boolean {
  const { sentinels, failoverDetector } = (options ?? {}) as {
    sentinels?: unknown
    failoverDetector?: boolean
  }
  return isCluster === true || (Array.isArray(sentinels) && failoverDetector !== true)
}

/** Clients for a `redis:`, `rediss:`, `valkey:` or `valkeys:` URL. `tls` applies to the schemes that end in `s`. */
export async function clientsOfUrl(url: string, tls: TlsOptions | undefined): Promise<RedisClientFactory> {
  const { keyPrefix, topology } = parseRedisUrl(url)
  if (topology === undefined && !URL.canParse(url))
    throw engineError(
      'ENGINE_URL_INVALID',
      `${withoutCredentials(url)} cannot be understood; write redis://user:password@host:6379, with a / in the password as %2F`,
    )
  const isSecure = /^(?:redis|valkey)s:/i.test(url)
  if (tls !== undefined && !isSecure) throw invalidEngineUrl(url, 'TLS options were given; write rediss://')
  const refused = [...REFUSED_PARAMETERS, ...(tls === undefined ? [] : ['tls'])]
  const overriding = topology ? undefined : refused.find((each) => new URL(url).searchParams.has(each))
  if (overriding)
    throw invalidEngineUrl(
      url,
      `${overriding} would override an option that fenbu gives its connections; remove it`,
    )
  // The driver has one set of TLS options for all servers of a Cluster, and one for all Sentinels.
  const name = isSecure && topology === undefined ? serverNameOf(url) : undefined
  const secure = isSecure ? { tls: { ...name, ...nodeTlsOptions(tls === undefined ? {} : tls) } } : undefined
  const own = { ...OWN_OPTIONS, ...(keyPrefix && { keyPrefix }) }
  const { Redis, Cluster } = await loadIoredis()
  if (topology === undefined) return () => new Redis(url.replace(/^valkey/i, 'redis'), { ...own, ...secure })
  const { hosts, sentinel, server } = topology
  if (sentinel === undefined) {
    const options = { keyPrefix, ...ownClusterOptions({ redisOptions: { ...server, ...secure } }) }
    return (seed) => new Cluster(seed ? [seed] : [...hosts], options) as RedisClient
  }
  const sentinelTls = secure && { enableTLSForSentinelMode: true, sentinelTLS: secure.tls }
  return () =>
    new Redis({
      ...own,
      ...server,
      ...secure,
      ...sentinel,
      ...sentinelTls,
      ...FAILOVER_OPTIONS,
      sentinels: [...hosts],
      sentinelCommandTimeout: SENTINEL_TIMEOUT_MS,
    })
}

/** Neither the driver nor `tls.connect` sends the host as the server name (SNI). RFC 6066 §3 excludes IP addresses. */
function serverNameOf(url: string): { readonly servername: string } | undefined {
  const { hostname } = new URL(url)
  return hostname.startsWith('[') || isIP(hostname) ? undefined : { servername: hostname }
}

/** Clients like the application's. Each one resolves the address, asks the sentinels or loads the slot map anew. */
export function duplicatesOf(client: RedisClient): RedisClientFactory {
  const source = client as { duplicate(...overrides: object[]): RedisClient }
  return (seed) => {
    if (client.isCluster) return source.duplicate(seed ? [seed] : [], ownClusterOptions(client.options))
    // `duplicate` copies only the options, and would miss a later `select`: the locks would be in another database.
    return source.duplicate({ ...OWN_OPTIONS, ...FAILOVER_OPTIONS, db: databaseOf(client) })
  }
}

/** The database that a client has last selected, or else that of its options. */
export function databaseOf(client: RedisClient): number {
  const { condition } = client as { readonly condition?: { readonly select?: number } | null }
  return Number(condition?.select ?? client.options?.db ?? 0)
}

/** A client like that of a Cluster's node, for the node at `host:port`. It ends with its connection, since the primary may change. */
export function clientOfNode(like: RedisClient, address: string, login: object = {}): RedisClient {
  // The driver writes an IPv6 address without brackets.
  const { host, port } = parseAddress(address.replace(/^(.*:.*):(\d+)$/, '[$1]:$2'))
  const source = like as { duplicate(overrides: object): RedisClient }
  return source.duplicate({ ...OWN_OPTIONS, ...login, host, port, retryStrategy: null })
}

/**
 * One logical connection, whose client is replaced when it is found to be bad. It may begin with the application's client,
 * which is never disconnected: the application's own commands may be in flight on it.
 */
export class RedisConnection {
  readonly #create: CreateClient
  readonly #borrowed: RedisClient | undefined
  readonly #onDiscard: () => void
  #client: RedisClient | undefined
  /** Number of commands in flight on each client. */
  readonly #inFlight = new WeakMap<RedisClient, number>()
  /** Replaced clients that are disconnected after their last reply. */
  readonly #draining = new Set<RedisClient>()
  readonly #replicaBackoff = new ReplicaBackoff()

  constructor(create: CreateClient, onDiscard: () => void, borrowed?: RedisClient) {
    this.#create = create
    this.#onDiscard = onDiscard
    this.#borrowed = borrowed
    this.#client = borrowed
  }

  get isOpen(): boolean {
    return this.#client !== undefined
  }

  client(): RedisClient {
    if (this.#client !== undefined) return this.#client
    const client = runDetached(() => this.#create(this))
    // The `retryStrategy` of the application has given up.
    client.on('end', () => this.discard(client))
    this.#client = client
    return client
  }

  has(client: RedisClient | undefined): boolean {
    return client === this.#client
  }

  /** Counts a command as in flight until `end`. */
  begin(client: RedisClient): void {
    this.#inFlight.set(client, (this.#inFlight.get(client) ?? 0) + 1)
  }

  end(client: RedisClient): void {
    const left = this.#inFlight.get(client)! - 1
    this.#inFlight.set(client, left)
    if (left === 0 && this.#draining.delete(client)) client.disconnect()
  }

  /** Makes the next command use a new client, unless this one has been replaced already. */
  discard(client: RedisClient | undefined = this.#client): void {
    if (client === undefined || client !== this.#client) return
    this.#client = undefined
    if (client !== this.#borrowed && !this.#draining.has(client)) client.disconnect()
    this.#onDiscard()
  }

  /** Like `discard`, but the commands in flight get their replies. */
  replace(client: RedisClient): void {
    if (client !== this.#client) return
    if (client !== this.#borrowed && this.#inFlight.get(client)) this.#draining.add(client)
    this.discard(client)
  }

  /** Like `replace`. If the address keeps leading to a replica, the client is kept for a backoff period, since it still serves reads. */
  leaveReplica(client: RedisClient): void {
    if (client === this.#client && this.#replicaBackoff.tryReplace()) this.replace(client)
  }

  /** Goes back from a duplicate to the application's client. Returns false if that is not connected. */
  returnToBorrowed(duplicate: RedisClient): boolean {
    if (this.#borrowed?.status !== 'ready') return false
    this.replace(duplicate)
    this.#client ??= this.#borrowed
    return this.#client === this.#borrowed
  }

  /** Disconnects every client of its own at once. */
  close(): void {
    this.discard()
    for (const client of this.#draining) client.disconnect()
    this.#draining.clear()
  }
}
