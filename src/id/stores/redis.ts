import { sleep } from '../../base/index.ts'
import { openRedis, type RedisClient, redisScript, redisSetting } from '../../engines/index.ts'
import { idError } from '../core/index.ts'
import { NODE_WORLD } from '../waiting.ts'
import { CALL_MS, type Store } from './store.ts'

/**
 * One hash has all records, and a field that only people write. A flush, an eviction or an empty disk takes that away with
 * them, so a Redis that has forgotten is not taken for a new one.
 */
const HASH = 'fenbu:id'
const IF_INITIALIZED = `if redis.call('hget', KEYS[1], 'format') ~= '1' then return false end
local found = redis.call('hget', KEYS[1], ARGV[1]) or ''`
/** Key. Both give what was there. */
const READ = redisScript(`${IF_INITIALIZED} return found`)
/** Key, text before, text. */
const SWAP = redisScript(`${IF_INITIALIZED}
if found == ARGV[2] then redis.call('hset', KEYS[1], ARGV[1], ARGV[3]) end return found`)

/** With these a write is on disk before it is answered. */
const SETTINGS = {
  appendonly: 'yes',
  appendfsync: 'always',
  'no-appendfsync-on-rewrite': 'no',
  'cluster-enabled': 'no',
}

/**
 * After `config set appendonly yes` no write is safe until the file has been rewritten, and Redis does not tell that rewrite from
 * a routine one. So what it answers during any is asked again.
 */
const REWRITING = /^aof_rewrite_(in_progress|scheduled):1/m
const RETRY_MS = 50

/** Fails with `ID_SOURCE_UNSAFE` whenever the server could forget a write, or has. */
export async function openRedisStore(to: string | RedisClient): Promise<Store> {
  const engine = await openRedis(to)
  const unsafe = (why: string): Error => idError('ID_SOURCE_UNSAFE', `${engine.url} could repeat ids: ${why}`)
  const checkSetting = async ([name, needed]: [string, string]): Promise<void> => {
    const found = await engine.config(name)
    if (found !== needed) throw unsafe(`${name} is ${found}; run it with "${name} ${needed}"`)
  }
  const runSafely = async (script: typeof READ, values: string[]): Promise<unknown> => {
    for (let waitedMs = 0; waitedMs < CALL_MS; waitedMs += RETRY_MS) {
      // Each time, in one round trip: the name may lead to another server by now.
      const checks = Object.entries(SETTINGS).map(checkSetting)
      const [info, found] = await Promise.all([engine.info(), engine.run(script, [HASH], values), ...checks])
      // It stays for a while when a replica has gone, and in a replica that was promoted.
      if (redisSetting(info, 'repl_backlog_active') !== '0' || redisSetting(info, 'role') !== 'master')
        throw unsafe('it replicates, and a fail-over loses writes; give the ids a Redis without replicas')
      if (!REWRITING.test(info)) return found
      await sleep(NODE_WORLD.timers, RETRY_MS)
    }
    throw unsafe('it is rewriting its append-only file; wait, or give the ids a Redis with less data')
  }
  const run = async (script: typeof READ, ...values: string[]): Promise<unknown> => {
    const found = await runSafely(script, values)
    if (found !== null) return found
    throw unsafe(
      `it is new, or has lost its data; only if it has never given ids, run "hset ${HASH} format 1"`,
    )
  }
  return {
    read: async (key) => ((await run(READ, key)) as string) || undefined,
    swap: async (key, before = '', text) => (await run(SWAP, key, before, text)) === before,
    close: () => engine.close(),
  }
}
