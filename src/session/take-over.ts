import { invalidOption } from '../base/index.ts'
import {
  openRedis,
  type RedisEngine,
  type RedisScript,
  redisScript,
  splitKeyPrefix,
} from '../engines/index.ts'
import { warn } from '../telemetry/index.ts'
import { redisOf, type SessionsTarget } from './backends/open-backend.ts'
import { type Snapshot, serializeFields, sessionError } from './core/index.ts'
import { withCookie } from './framework-cookie.ts'
import type { TakeOverOptions } from './options.ts'
import { unavailable } from './records.ts'

const DAY_MS = 86_400_000
/** Instances that still run connect-redis may extend its key for this long after the take-over. */
const ROLLOUT_MS = 7 * DAY_MS
/** Stands in for the lifetime of a key that has none. Browsers keep no cookie for longer. */
export const LEGACY_LIFETIME_MS_MAX: number = 400 * DAY_MS

const READ = redisScript(`local text = redis.call('get', KEYS[1])
return text and {text, redis.call('pttl', KEYS[1])}`)
const DELETE = redisScript(`redis.call('del', KEYS[1])`)

/** A session of connect-redis. */
interface LegacySession {
  /** The time for which fenbu must remember that it has seen this session, in ms. */
  readonly retainMs: number
  /** Fails with `SESSION_RECORD_INVALID`. */
  parse(): Promise<Snapshot>
}

/** The keys of connect-redis. A take-over leaves them in place, for instances that have not been upgraded yet. */
export class LegacyStore {
  readonly #redis: RedisEngine
  readonly #prefix: string
  /** The prefixes under which the keys may be, in the order in which they are read. */
  #prefixes: readonly string[]
  readonly #parse: (text: string) => unknown
  readonly #timeoutMs: number

  static async open(
    options: TakeOverOptions,
    store: SessionsTarget,
    timeoutMs: number,
  ): Promise<LegacyStore> {
    const redis = redisOf(options.from ?? store)
    if (!redis) {
      const allowed = 'the redis: URL that connect-redis uses, or { redis: client }'
      throw invalidOption('sessions: takeOver', 'from', options.from && 'another URL', allowed)
    }
    const { url, keyPrefix } =
      typeof redis === 'string' ? splitKeyPrefix(redis) : { url: redis, keyPrefix: '' }
    return new LegacyStore(await openRedis(url), keyPrefix, options, timeoutMs)
  }

  /** `keyPrefix` comes from the URL. connect-redis may or may not have had it, so both places are read. */
  constructor(
    redis: RedisEngine,
    keyPrefix: string,
    { prefix = 'sess:', parse = JSON.parse }: TakeOverOptions,
    timeoutMs: number,
  ) {
    this.#redis = redis
    this.#prefix = prefix
    this.#prefixes = keyPrefix ? [keyPrefix + prefix, prefix] : [prefix]
    this.#parse = parse
    this.#timeoutMs = timeoutMs
  }

  /** Checks the connection. If an ACL confines the user to the URL's prefix, only the keys under it are read from then on. */
  async probe(id: string): Promise<void> {
    const [first, second] = this.#prefixes
    await this.#run(READ, first + id)
    if (second === undefined) return
    await this.#run(READ, second + id).catch((error: Error) => {
      if (!error.message.includes('NOPERM')) throw error
      this.#prefixes = [first!]
      warn(`takeOver may not read the keys "${second}*", and finds only sessions under "${first}*"`, {
        type: 'FenbuSessionWarning',
      })
    })
  }

  async read(id: string): Promise<LegacySession | undefined> {
    for (const prefix of this.#prefixes) {
      const reply = (await this.#run(READ, prefix + id)) as [text: string, ttlMs: number | string] | null
      if (!reply) continue
      const ttlMs = Number(reply[1])
      return {
        retainMs: ttlMs < 0 ? LEGACY_LIFETIME_MS_MAX : ttlMs + ROLLOUT_MS,
        parse: () => this.#snapshotOf(reply[0], ttlMs),
      }
    }
    return undefined
  }

  async delete(id: string): Promise<void> {
    for (const prefix of this.#prefixes) await this.#run(DELETE, prefix + id)
  }

  close(): Promise<void> {
    return this.#redis.close()
  }

  async #snapshotOf(text: string, ttlMs: number): Promise<Snapshot> {
    try {
      const data = await this.#parse(text)
      if (typeof data !== 'object' || data === null || Array.isArray(data))
        throw new TypeError('not an object')
      const { cookie } = data as { cookie?: StoredCookie }
      const { fields, cookieExpiresAtMs } = withCookie(serializeFields(data, ['cookie']), cookie)
      return {
        fields,
        cookieExpiresAtMs: cookieExpiresAtMs && currentExpiry(cookie!, cookieExpiresAtMs, ttlMs),
      }
    } catch (cause) {
      const message = `a key with the prefix "${this.#prefix}" holds no session; if connect-redis has a serializer, set takeOver.parse`
      throw sessionError('SESSION_RECORD_INVALID', message, { cause })
    }
  }

  #run(script: RedisScript, key: string): Promise<unknown> {
    return this.#redis.run(script, [key], [], { timeoutMs: this.#timeoutMs }).catch((cause) => {
      throw unavailable(this.#redis.url, cause, script === READ ? 'not-executed' : 'unknown')
    })
  }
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
