import { isFenbuError, withTimeout } from '../../base/index.ts'
import { peerTimers } from '../../host/index.ts'
import type { EngineCallOptions } from '../engine.ts'
import { engineError } from '../errors.ts'
import { firstSuccess, keyOfEachShard } from './cluster.ts'
import { evictionPolicyOf } from './findings.ts'
import type { RedisEngine } from './redis.ts'
import { redisScript } from './scripts.ts'

/** Time that the other shards of a Cluster get after the first has answered, in ms. A silent one must not delay the start. */
const OTHER_SHARDS_MS = 250

/** A script with a key, because a sharding proxy may close the connection of a client that sends `info`. */
const MEMORY_INFO = redisScript(`local info = redis.pcall('info', 'memory')
return type(info) == 'string' and info or ''`)

interface EvictionCheck extends EngineCallOptions {
  /** Any key without a hash tag that the module's account may use. It is neither read nor written. */
  readonly key: string
  /** The effect of an eviction on the module, as a sentence. */
  readonly effect: string
}

/** Fails with `ENGINE_EVICTS` if the server may evict keys. The engine must have answered before. */
export async function refuseEviction(
  engine: RedisEngine,
  { key, effect, ...options }: EvictionCheck,
): Promise<void> {
  const policy = await readEvictionPolicy(engine, key, options)
  if (policy === undefined) return

  const remedy =
    'Set maxmemory-policy to noeviction, use a Redis that is not a cache, or accept that risk with the option allowEviction: true of connect.'
  throw engineError(
    'ENGINE_EVICTS',
    `${engine.url} evicts keys when it is full (maxmemory-policy ${policy}). ${effect} ${remedy}`,
  )
}

/** The policy by which the server, or any shard that answers, evicts keys. An account need not have the right to read it. */
export async function readEvictionPolicy(
  engine: RedisEngine,
  key: string,
  options: EngineCallOptions,
): Promise<string | undefined> {
  const stop = new AbortController()
  let policy: string | undefined
  const readings = keyOfEachShard(engine, key).map(async (each) => {
    try {
      const info = await engine.run(MEMORY_INFO, [each], [], { ...options, signal: stop.signal })
      policy ??= evictionPolicyOf(String(info))
    } catch (error) {
      if (!isFenbuError(error, 'ENGINE_REFUSED')) throw error
    }
  })

  try {
    await firstSuccess(readings)
    await withTimeout<unknown>(peerTimers, OTHER_SHARDS_MS, Promise.allSettled(readings), () => {})
    return policy
  } finally {
    stop.abort()
  }
}
