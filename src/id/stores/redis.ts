import { sleep } from '../../platform/base/index.ts'
import type { RedisClient } from '../../platform/engines/index.ts'
import { allowWhenFull, openRedis, redisScript, redisSetting } from '../../platform/engines/redis/index.ts'
import type { TlsOptions } from '../../platform/host/index.ts'
import { idError } from '../core/index.ts'
import { NODE_WORLD } from '../waiting.ts'
import { CALL_MS, type Store } from './store.ts'

/**
 * One hash holds all records, and the field `format`, which an operator sets once. A flush, an eviction or an empty
 * disk removes it with the records, so that data loss is not mistaken for a new installation.
 */
const HASH = 'fenbu:id'
const IF_INITIALIZED = `if redis.call('hget', KEYS[1], 'format') ~= '1' then return false end
local found = redis.call('hget', KEYS[1], ARGV[1]) or ''`
/** Argument: key. `READ` and `SWAP` return the previous value. */
const READ = redisScript(`${IF_INITIALIZED} return found`)
/** Arguments: key, expected value, new value. It also runs on a full server, since records are few and small. */
const SWAP = redisScript(`${IF_INITIALIZED}
${allowWhenFull('hash', 'KEYS[1]')}
if found == ARGV[2] then redis.call('hset', KEYS[1], ARGV[1], ARGV[3]) end return found`)
/** Arguments: key, amount. Returns the sum, or an empty string. Accounts need not have the right to `hincrby`. */
const ADD = redisScript(`${IF_INITIALIZED}
if not string.find(found, '^%d+$') or found + ARGV[2] > ${Number.MAX_SAFE_INTEGER} then return '' end
local sum = string.format('%.0f', found + ARGV[2])
${allowWhenFull('hash', 'KEYS[1]')}
redis.call('hset', KEYS[1], ARGV[1], sum) return sum`)

/** Settings under which a write is on disk before it is acknowledged. */
const SETTINGS = {
  appendonly: 'yes',
  appendfsync: 'always',
  'no-appendfsync-on-rewrite': 'no',
  'cluster-enabled': 'no',
}

/**
 * After `config set appendonly yes`, no write is durable until the AOF has been rewritten. Redis does not distinguish
 * that rewrite from a routine one, so any command that runs during a rewrite is retried.
 */
const REWRITING = /^aof_rewrite_(in_progress|scheduled):1/m
const RETRY_MS = 50

/** A store in Redis. Each call fails with `ID_SOURCE_UNSAFE` if the server can lose writes, or has lost its data. */
export async function openRedisStore(to: string | RedisClient, tls?: TlsOptions): Promise<Store> {
  const engine = await openRedis(to, tls)
  const unsafe = (why: string): Error => idError('ID_SOURCE_UNSAFE', `${engine.url} could repeat ids: ${why}`)
  const checkSetting = async ([name, needed]: [string, string]): Promise<void> => {
    const found = await engine.config(name)
    if (found !== needed) throw unsafe(`${name} is ${found}; run it with "${name} ${needed}"`)
  }
  const runChecked = async (script: typeof READ, values: string[]) => {
    // Checked on every call, in the same round trip: the host name may now resolve to another server.
    const checks = Object.entries(SETTINGS).map(checkSetting)
    const [info, found] = await Promise.all([engine.info(), engine.run(script, [HASH], values), ...checks])
    // The backlog stays active for a while after a replica has left, and in a promoted replica.
    if (redisSetting(info, 'repl_backlog_active') !== '0' || redisSetting(info, 'role') !== 'master')
      throw unsafe('it replicates, and a failover loses writes; give the ids a Redis without replicas')
    return { found, isDurable: !REWRITING.test(info) }
  }
  let hasPassedChecks = false
  const runSafely = async (script: typeof READ, values: string[]): Promise<unknown> => {
    for (let waitedMs = 0; waitedMs < CALL_MS; waitedMs += RETRY_MS) {
      // Each addition that fails the checks leaves a gap, so a read must pass them first.
      const sent = script === ADD && !hasPassedChecks ? READ : script
      const { found, isDurable } = await runChecked(sent, values).catch((error: unknown) => {
        hasPassedChecks = false
        throw error
      })
      hasPassedChecks = isDurable

      if (!isDurable) await sleep(NODE_WORLD.timers, RETRY_MS)
      else if (sent === script) return found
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
    add: async (key, by) => Number(await run(ADD, key, String(by))) || undefined,
    close: () => engine.close(),
  }
}
