import { randomUUID } from 'node:crypto'
import type { RedisClient } from '../../platform/engines/index.ts'
import {
  allowWhenFull,
  onAnyShard,
  openRedis,
  redisScript,
  refuseEviction,
} from '../../platform/engines/redis/index.ts'
import type { Backend, BackendOptions } from './backend.ts'
import { batched, isFull, unbatched } from './redis-batch.ts'
import { FAIL_IF_ROLE_IS_REPLICA, failOnReplica } from './redis-replica.ts'

const SESSION_PREFIX = 'fenbu:session:1:'
const USER_PREFIX = 'fenbu:session:1:user:'
/** A value starts with its version, a UUID. A counter could repeat after a failover that lost writes. */
const VERSION_LENGTH = 36
/** Longer records are written alone, which bounds the size of a batch. */
const BATCHED_LENGTH_MAX = 16_384

const EVICTION_EFFECT =
  "It can then drop a session, the record of a logout, or a user's index, so that destroyAllOf misses sessions that stay logged in."

type Swap = readonly [key: string, ifVersion: string, value: string, ttlMs: string]

const CHECK_ROLE = redisScript(FAIL_IF_ROLE_IS_REPLICA)
/** On a Cluster a script runs on the primary, even if the application's client sends plain reads to replicas. */
const READ_ON_CLUSTER = redisScript(`return redis.call('mget', unpack(KEYS))`)
/**
 * Fails on a replica, and also accesses the index of each session's user. Otherwise an LRU or LFU policy would evict the
 * index long before the sessions that it lists. The user's key is the first string in a record's header. A server
 * may refuse a key that the script has not declared, which `pcall` ignores.
 */
const READ = redisScript(`local values = redis.call('mget', unpack(KEYS))
local prefix = string.match(KEYS[1], '^(.*)${SESSION_PREFIX}') .. '${USER_PREFIX}'
${failOnReplica("'zrem', prefix, ''")}
for _, value in ipairs(values) do
  local user = value and string.match(value, '^[^"{]*"([^"]*)', ${VERSION_LENGTH + 1})
  if user then redis.pcall('zscore', prefix .. user, '') end
end
return values`)
/** Takes three arguments for each key: the expected version, the new value and its TTL. */
const WRITE = redisScript(`local done = {}
for i, key in ipairs(KEYS) do
  done[i] = redis.call('getrange', key, 0, ${VERSION_LENGTH - 1}) == ARGV[3 * i - 2] and 1 or 0
  if done[i] == 1 then redis.call('set', key, ARGV[3 * i - 1], 'px', ARGV[3 * i]) end
end
return done`)
/** Begins with a write that adds no data, as `allowWhenFull` does. The flag `allow-oom` would need Redis 7. */
const FORCE_WRITE =
  redisScript(`if redis.call('getrange', KEYS[1], 0, ${VERSION_LENGTH - 1}) ~= ARGV[1] then return 0 end
redis.call('pexpire', KEYS[1], ARGV[3])
redis.call('set', KEYS[1], ARGV[2], 'px', ARGV[3])
return 1`)
/** The index is a sorted set whose scores are expiry times, in whole ms. An entry is only ever extended. */
const INDEX = redisScript(`local time = redis.call('time')
local now, ttl = time[1] * 1000 + math.floor(time[2] / 1000), tonumber(ARGV[2])
local score = math.max(now + ttl, tonumber(redis.call('zscore', KEYS[1], ARGV[1]) or 0))
redis.call('zadd', KEYS[1], string.format('%.0f', score), ARGV[1])
redis.call('zremrangebyscore', KEYS[1], 0, string.format('(%.0f', now))
if redis.call('pttl', KEYS[1]) < ttl then redis.call('pexpire', KEYS[1], ARGV[2]) end`)
const ALLOW_WHEN_FULL = allowWhenFull('sorted set', 'KEYS[1]')
const FORCE_INDEX = redisScript(`${ALLOW_WHEN_FULL}\n${INDEX.text}`)
/** Gives an entry a higher score with a fraction, and returns it. `INDEX` and another `MARK` both change that score. */
const MARK = redisScript(`local score = redis.call('zscore', KEYS[1], ARGV[1])
if not score then return false end
score = string.format('%.1f', math.floor(tonumber(score)) + 1.5)
${ALLOW_WHEN_FULL}
redis.call('zadd', KEYS[1], score, ARGV[1])
return score`)
/** Removes an entry; with a second argument, only if that is still its score. */
const UNINDEX =
  redisScript(`if not ARGV[2] or tonumber(redis.call('zscore', KEYS[1], ARGV[1]) or 0) == tonumber(ARGV[2]) then
  redis.call('zrem', KEYS[1], ARGV[1])
end`)
const LIST = redisScript(`${failOnReplica("'zrem', KEYS[1], ''")}
return redis.call('zrange', KEYS[1], 0, -1)`)

/**
 * Sessions on Redis or Valkey. No script changes both a session and its user's index, because they are in different slots of
 * a Cluster. An index entry is therefore added before the session is written, and removed afterwards. A session that
 * loses its user and lives on can get the same user again at once, so its entry is marked before the write, and removed only
 * if no login has renewed it since.
 */
export async function openRedisBackend(
  to: string | RedisClient,
  { timeoutMs, tls, allowEviction }: BackendOptions,
): Promise<Backend> {
  const redis = await openRedis(to, tls)
  const options = { timeoutMs }
  // The keys of a batch, or a session and its index, would be in different slots of a Cluster.
  const join = redis.isCluster ? unbatched : batched
  const read = redis.isCluster ? READ_ON_CLUSTER : READ
  const readOne = join(async (keys: readonly string[]) => {
    const values = (await redis.run(read, keys, [], options)) as unknown[]
    return values.map((value) => (typeof value === 'string' ? value : undefined))
  })
  const swapMany = async (swaps: readonly Swap[]): Promise<(true | undefined)[]> => {
    const [keys, values]: [string[], string[]] = [[], []]
    for (const [key, ifVersion, value, ttlMs] of swaps) {
      keys.push(key)
      values.push(ifVersion, value, ttlMs)
    }
    // With the option `stringNumbers`, the application's client returns "1".
    return ((await redis.run(WRITE, keys, values, options)) as unknown[]).map(
      (done) => Number(done) === 1 || undefined,
    )
  }
  const swapOne = join(swapMany)
  return {
    name: redis.url,
    async probe(key) {
      await onAnyShard(redis, SESSION_PREFIX + key, readOne)
      if (!redis.isCluster) await redis.run(CHECK_ROLE, [SESSION_PREFIX + key], [], options)
      if (!allowEviction)
        await refuseEviction(redis, { key: SESSION_PREFIX + key, effect: EVICTION_EFFECT, timeoutMs })
    },
    async read(key) {
      const value = await readOne(SESSION_PREFIX + key)
      if (value === undefined) return undefined
      return { version: value.slice(0, VERSION_LENGTH), text: value.slice(VERSION_LENGTH) }
    },
    async write(key, ifVersion, { text, ttlMs, user, indexTtlMs, formerUser, isFinal, whenFull }) {
      if (indexTtlMs !== undefined) {
        const script = whenFull === 'force' ? FORCE_INDEX : INDEX
        await redis.run(script, [USER_PREFIX + user], [key, `${indexTtlMs}`], options)
      }
      const mark =
        formerUser === undefined || isFinal
          ? undefined
          : await redis.run(MARK, [USER_PREFIX + formerUser], [key], options)
      const version = randomUUID()
      const swap: Swap = [SESSION_PREFIX + key, `${ifVersion ?? ''}`, version + text, `${ttlMs}`]
      // A creation is never batched, because it would also succeed on the wrong shard.
      const isAlone = ifVersion === undefined || text.length > BATCHED_LENGTH_MAX
      try {
        if (!(isAlone ? (await swapMany([swap]))[0] : await swapOne(swap))) return undefined
      } catch (error) {
        if (whenFull === 'refuse' || !isFull(error)) throw error
        if (whenFull === 'skip') return version
        if (Number(await redis.run(FORCE_WRITE, [swap[0]], swap.slice(1), options)) !== 1) return undefined
      }
      if (formerUser !== undefined && (isFinal || typeof mark === 'string')) {
        const values = isFinal ? [key] : [key, `${mark}`]
        // The write is done. An entry that stays costs a read per listing until it expires.
        await redis.run(UNINDEX, [USER_PREFIX + formerUser], values, options).catch(() => {})
      }
      return version
    },
    keysOf: async (user) => (await redis.run(LIST, [USER_PREFIX + user], [], options)) as string[],
    close: () => redis.close(),
  }
}
