import { isFenbuError } from '../../platform/base/index.ts'
import {
  allowWhenFull,
  type RedisEngine,
  redisScript,
  refuseEviction,
} from '../../platform/engines/redis/index.ts'
import type { WindowStore } from './window-store.ts'

/**
 * KEYS: the window, a hash that expires at its end. ARGV: windowMs. Returns the count and the time left. Every take writes,
 * so a replica refuses it. A full server counts in the windows that it has, and refuses a new one: callers choose the keys,
 * and could otherwise use any amount of memory.
 */
const COUNT = redisScript(`local time = redis.call('time')
local now = time[1] * 1000 + math.floor(time[2] / 1000)
local state = redis.call('hmget', KEYS[1], 'count', 'endMs')
local count, endMs = tonumber(state[1]), tonumber(state[2])
if count and endMs and now < endMs then
  ${allowWhenFull('hash', 'KEYS[1]')}
  redis.call('hset', KEYS[1], 'count', string.format('%.0f', count + 1))
  return { count + 1, endMs - now }
end
redis.call('hset', KEYS[1], 'count', '1', 'endMs', string.format('%.0f', now + ARGV[1]))
redis.call('pexpire', KEYS[1], ARGV[1])
return { 1, tonumber(ARGV[1]) }`)

/** KEYS: the window. Redis deletes a hash with its last field, so the account needs no right to `del`. */
const RESET = redisScript(`redis.call('hdel', KEYS[1], 'count', 'endMs')`)

const EVICTION_EFFECT = 'It can then drop the count of a limiter, and allow a key more than its permits.'

/** Windows in the hashes that `keyOf` names. */
export function redisWindows(engine: RedisEngine, keyOf: (window: string) => string): WindowStore {
  /** Kept once it has succeeded, so that a later change of the policy does not stop a running process. */
  let evictionCheck: Promise<void> | undefined

  async function checkEviction(timeoutMs: number): Promise<void> {
    try {
      await engine.ready({ timeoutMs })
      await refuseEviction(engine, { key: keyOf('@probe'), effect: EVICTION_EFFECT, timeoutMs })
    } catch (error) {
      evictionCheck = undefined
      throw error
    }
  }

  return {
    async count({ window, windowMs, allowEviction }, timeoutMs) {
      if (!allowEviction) {
        evictionCheck ??= checkEviction(timeoutMs)
        await evictionCheck
      }

      const reply = await engine.run(COUNT, [keyOf(window)], [String(windowMs)], { timeoutMs })
      const [count, resetMs] = reply as [number, number]
      return { count, resetMs }
    },
    async reset(window, timeoutMs) {
      await engine.run(RESET, [keyOf(window)], [], { timeoutMs })
    },
    isFull: (error) => isFenbuError(error, 'ENGINE_REFUSED') && /\bOOM\b/.test(error.message),
  }
}
