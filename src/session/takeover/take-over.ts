import { invalidOption } from '../../platform/base/index.ts'
import { isSecureRedis } from '../../platform/engines/index.ts'
import {
  onAnyShard,
  openRedis,
  type RedisEngine,
  type RedisScript,
  redisScript,
} from '../../platform/engines/redis/index.ts'
import { warn } from '../../platform/telemetry/index.ts'
import type { BackendOptions } from '../backends/backend.ts'
import { redisOf, type SessionsTarget } from '../backends/open-backend.ts'
import { failOnReplica } from '../backends/redis-replica.ts'
import {
  GENERATION_PROPERTY,
  generationOf,
  type Snapshot,
  serializeFields,
  sessionError,
} from '../core/index.ts'
import { withCookie } from '../frameworks/framework-cookie.ts'
import type { TakeOverOptions } from '../options.ts'
import { LEGACY_LIFETIME_MS_MAX, unavailable } from '../records/records.ts'

const DAY_MS = 86_400_000
/** Instances that still run connect-redis may extend its key for this long after the takeover. */
const ROLLOUT_MS = 7 * DAY_MS

const ACL_DENIED = /\bNOPERM\b/

const READ_ON_CLUSTER = redisScript(`local text = redis.call('get', KEYS[1])
return text and {text, redis.call('pttl', KEYS[1])}`)
const READ = redisScript(`${failOnReplica("'del', KEYS[1] .. ':fenbu-probe'")}
${READ_ON_CLUSTER.text}`)
const DELETE = redisScript(`redis.call('del', KEYS[1])`)

/** A session of connect-redis. */
interface LegacySession {
  /** The time for which fenbu must remember that it has seen this session, in ms. */
  readonly retainMs: number
  /** Fails with `SESSION_RECORD_INVALID`. */
  parse(): Promise<Snapshot>
}

/** The keys of connect-redis. A takeover leaves them in place, for instances that have not been upgraded yet. */
export class LegacyStore {
  /** The places where the keys may be. connect-redis may or may not have had the key prefix of the URL. */
  readonly #clients: RedisEngine[]
  readonly #prefix: string
  readonly #parse: (text: string) => unknown
  readonly #timeoutMs: number

  static async open(
    options: TakeOverOptions,
    store: SessionsTarget,
    { timeoutMs, tls }: BackendOptions,
  ): Promise<LegacyStore> {
    const redis = redisOf(options.from ?? store)
    if (!redis) {
      const allowed = 'the redis: URL that connect-redis uses, or { redis: client }'
      throw invalidOption('sessions: takeOver', 'from', options.from && 'another URL', allowed)
    }
    const ownTls = options.tls ?? (isSecureRedis(redis) ? tls : undefined)
    const clients = [await openRedis(redis, ownTls)]
    const unprefixed = typeof redis === 'string' && withoutKeyPrefix(redis)
    if (unprefixed) clients.push(await openRedis(unprefixed, ownTls))
    return new LegacyStore(clients, options, timeoutMs)
  }

  constructor(
    clients: RedisEngine[],
    { prefix = 'sess:', parse = JSON.parse }: TakeOverOptions,
    timeoutMs: number,
  ) {
    this.#clients = clients
    this.#prefix = prefix
    this.#parse = parse
    this.#timeoutMs = timeoutMs
  }

  /** Checks the connections. If an ACL confines the user to the URL's key prefix, only the keys under it are read. */
  async probe(id: string): Promise<void> {
    const [given, unprefixed] = this.#clients
    const read = (redis: RedisEngine) => onAnyShard(redis, id, (each) => this.#read(redis, each))
    await read(given!)
    if (unprefixed === undefined) return
    await read(unprefixed).catch(async (error: Error) => {
      if (!ACL_DENIED.test(error.message)) throw error
      await this.#clients.pop()!.close()
      warn(`takeOver may not read "${this.#prefix}*", and finds only sessions under the URL's key prefix`, {
        type: 'FenbuSessionWarning',
      })
    })
  }

  async read(id: string): Promise<LegacySession | undefined> {
    for (const redis of this.#clients) {
      const reply = (await this.#read(redis, id)) as [text: string, ttlMs: number | string] | null
      if (!reply) continue
      const ttlMs = Number(reply[1])
      return {
        retainMs: ttlMs < 0 ? LEGACY_LIFETIME_MS_MAX : ttlMs + ROLLOUT_MS,
        parse: () => this.#snapshotOf(id, reply[0], ttlMs),
      }
    }
    return undefined
  }

  async delete(id: string): Promise<void> {
    for (const redis of this.#clients) await this.#run(redis, DELETE, id)
  }

  async close(): Promise<void> {
    await Promise.all(this.#clients.map((redis) => redis.close()))
  }

  async #snapshotOf(id: string, text: string, ttlMs: number): Promise<Snapshot> {
    try {
      const data = await this.#parse(text)
      if (typeof data !== 'object' || data === null || Array.isArray(data))
        throw new TypeError('not an object')
      const { cookie } = data as { cookie?: StoredCookie }
      const skipped = generationOf(data, id) === id ? ['cookie', GENERATION_PROPERTY] : ['cookie']
      const { fields, cookieExpiresAtMs } = withCookie(serializeFields(data, skipped), cookie)
      return {
        fields,
        cookieExpiresAtMs: cookieExpiresAtMs && currentExpiry(cookie!, cookieExpiresAtMs, ttlMs),
      }
    } catch (cause) {
      const message = `a key with the prefix "${this.#prefix}" holds no session; if connect-redis has a serializer, set takeOver.parse`
      throw sessionError('SESSION_RECORD_INVALID', message, { cause })
    }
  }

  #read(redis: RedisEngine, id: string): Promise<unknown> {
    return this.#run(redis, redis.isCluster ? READ_ON_CLUSTER : READ, id)
  }

  #run(redis: RedisEngine, script: RedisScript, id: string): Promise<unknown> {
    return redis.run(script, [this.#prefix + id], [], { timeoutMs: this.#timeoutMs }).catch((cause) => {
      throw unavailable(redis.url, cause, script === DELETE ? 'unknown' : 'not-executed')
    })
  }
}

/** Returns the URL without `namespace` and `keyPrefix`, or undefined if it has neither. */
function withoutKeyPrefix(url: string): string | undefined {
  const [, address, query] = /^([^?]*)\?([^#]*)/.exec(url) ?? []
  const parameters = new URLSearchParams(query)
  if (!parameters.get('namespace') && !parameters.get('keyPrefix')) return undefined
  parameters.delete('namespace')
  parameters.delete('keyPrefix')
  return `${address}?${parameters}`
}

interface StoredCookie {
  readonly originalMaxAge?: unknown
  readonly originalExpires?: unknown
  readonly domain?: unknown
}

/**
 * When express-session touches a session, connect-redis renews only the key's TTL, so the stored date is outdated. With
 * `disableTTL` (a negative `ttlMs`) nothing records the touch. @fastify/session saves the date each time, and enforces it; only
 * its cookie has `originalExpires` or a `domain` of null.
 */
function currentExpiry(cookie: StoredCookie, storedMs: number, ttlMs: number): number {
  if (cookie.originalExpires !== undefined || cookie.domain === null) return storedMs
  const remainingMs = ttlMs < 0 ? cookie.originalMaxAge : ttlMs
  return typeof remainingMs === 'number' && remainingMs > 0
    ? Math.max(storedMs, Date.now() + Math.min(Math.ceil(remainingMs), LEGACY_LIFETIME_MS_MAX))
    : storedMs
}
