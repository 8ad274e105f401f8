import { warn } from '../../telemetry/index.ts'
import type { EngineCallOptions } from '../engine.ts'
import { evictionPolicyOf } from './findings.ts'
import type { RedisEngine } from './redis.ts'
import { redisScript } from './scripts.ts'

/** A script with a key, because a sharding proxy may close the connection of a client that sends `info`. */
const MEMORY_INFO = redisScript(`local info = redis.pcall('info', 'memory')
return type(info) == 'string' and info or ''`)

interface EvictionCheck extends EngineCallOptions {
  /** Any key that the module's account may use. It is neither read nor written. */
  readonly key: string
  /** The effect of an eviction on the module, as a sentence. */
  readonly effect: string
}

/** Warns if the server may evict keys. Never rejects: an account need not have the right to read the policy. */
export async function warnOfEviction(
  engine: RedisEngine,
  { key, effect, ...options }: EvictionCheck,
): Promise<void> {
  // On a Cluster, the key's shard may be down, and `info` asks one that answers.
  const reading = engine.isCluster ? engine.info(options) : engine.run(MEMORY_INFO, [key], [], options)
  const policy = evictionPolicyOf(String(await reading.catch(() => '')))
  if (policy === undefined) return

  const remedy = 'Set maxmemory-policy to noeviction, or use a Redis that is not a cache.'
  warn(`${engine.url} evicts keys when it is full (maxmemory-policy ${policy}). ${effect} ${remedy}`, {
    type: 'FenbuRedisEviction',
  })
}
