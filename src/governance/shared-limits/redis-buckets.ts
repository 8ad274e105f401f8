import { allowWhenFull, type RedisEngine, redisScript } from '../../platform/engines/redis/index.ts'
import type { BucketStore } from './bucket-store.ts'
import { redisWindows } from './redis-windows.ts'

/**
 * KEYS: the bucket, a hash that expires when the bucket is full again. ARGV: perSecond, burst, wanted, least. Returns the
 * permits and the tokens left; the latter as text, because Redis truncates a number. It also runs on a full server:
 * a bucket is small and expires, and a limit matters most under overload.
 */
const TAKE = redisScript(`local time = redis.call('time')
local now = time[1] * 1000 + time[2] / 1000
local perMs, burst = ARGV[1] / 1000, tonumber(ARGV[2])
local state = redis.call('hmget', KEYS[1], 'tokens', 'atMs')
local tokens, atMs = tonumber(state[1]), tonumber(state[2])
tokens = tokens and atMs and math.max(0, math.min(burst, tokens + math.max(0, now - atMs) * perMs)) or burst
local permits = math.min(tonumber(ARGV[3]), math.floor(tokens))
if permits < tonumber(ARGV[4]) then permits = 0 end
tokens = tokens - permits
${allowWhenFull('hash', 'KEYS[1]')}
redis.call('hset', KEYS[1], 'tokens', string.format('%.17g', tokens), 'atMs', string.format('%.3f', now))
redis.call('pexpire', KEYS[1], string.format('%.0f', math.min((burst - tokens) / perMs + 1000, 2 ^ 40)))
return { permits, string.format('%.17g', tokens) }`)

/** KEYS: the bucket. A write that changes nothing; a server that refuses `TAKE` refuses it too. */
const PROBE = redisScript(`redis.call('hdel', KEYS[1], '')`)

const keyOf = (bucket: string): string => `fenbu:limits:${bucket}`

/** Buckets in the hashes `fenbu:limits:<bucket>`. */
export function redisBuckets(engine: RedisEngine): BucketStore {
  return {
    windows: redisWindows(engine, keyOf),
    ready: (options) => engine.ready(options),
    shardOf: (bucket) => engine.shardOf(keyOf(bucket)),
    async probe(timeoutMs, bucket) {
      await engine.run(PROBE, [keyOf(bucket)], [], { timeoutMs })
    },
    async take({ bucket, perSecond, burst, wanted, least }, timeoutMs) {
      const args = [perSecond, burst, wanted, least].map(String)
      const reply = await engine.run(TAKE, [keyOf(bucket)], args, { timeoutMs })
      const [permits, left] = reply as [number, string]
      return { permits, left: Number(left) }
    },
    close: () => engine.close(),
  }
}
