// The scripts of the Redis registry. Each service has three keys in one cluster slot:
//
//   KEYS[1]  sorted set   instance id -> deadline, in ms of the server's clock. Its members are the instances.
//   KEYS[2]  hash         instance id -> record
//   KEYS[3]  stream       the ids of the latest changes; also the name of the channel that announces them
//
// The keys have no TTL, so the `volatile-*` eviction policies leave them alone. A full server refuses only new instances.
import {
  allowWhenFull,
  type RedisScript,
  redisScript,
  slotScript,
} from '../../platform/engines/redis/index.ts'

/** Changes that the stream keeps. A reader that is further behind reads all records. */
const CHANGES_KEPT = 256

/** The three keys are created and removed together. */
const serviceScript = (text: string): RedisScript => slotScript(text, 3)

const NOW = `local time = redis.call('time')
local now = time[1] * 1000 + math.floor(time[2] / 1000)
`

const CHANGES = `${NOW}
local function log(id) redis.call('xadd', KEYS[3], 'maxlen', ${CHANGES_KEPT}, '*', 'id', id) end
local function remove(ids)
  if #ids == 0 then return end
  for _, id in ipairs(ids) do
    redis.call('zrem', KEYS[1], id)
    redis.call('hdel', KEYS[2], id)
    log(id)
  end
  -- While the slot migrates, access to an absent key is an error.
  if redis.pcall('exists', KEYS[1]) ~= 1 then
    redis.pcall('del', KEYS[2])
    redis.pcall('del', KEYS[3])
  end
  redis.call('publish', KEYS[3], '')
end
local function expire() remove(redis.call('zrangebyscore', KEYS[1], '-inf', now)) end
`

/** ARGV: id, lease time in ms, record. */
export const PUT: RedisScript = serviceScript(`${CHANGES}
if redis.call('hexists', KEYS[2], ARGV[1]) == 1 then ${allowWhenFull('sorted set', 'KEYS[1]')} end
redis.call('hset', KEYS[2], ARGV[1], ARGV[3])
redis.call('zadd', KEYS[1], now + ARGV[2], ARGV[1])
log(ARGV[1])
redis.call('publish', KEYS[3], '')
expire()`)

/** ARGV: id, lease time in ms. Returns 0 if the deadline or the record is missing. */
export const RENEW: RedisScript = serviceScript(`${NOW}
if not redis.call('zscore', KEYS[1], ARGV[1]) or redis.call('hexists', KEYS[2], ARGV[1]) == 0 then return 0 end
${allowWhenFull('sorted set', 'KEYS[1]')}
redis.call('zadd', KEYS[1], now + ARGV[2], ARGV[1])
return 1`)

/** ARGV: id. Returns the record of an instance that has a deadline. */
export const GET: RedisScript = serviceScript(
  `return redis.call('zscore', KEYS[1], ARGV[1]) and redis.call('hget', KEYS[2], ARGV[1])`,
)

/** ARGV: id. */
export const REMOVE: RedisScript = serviceScript(`${CHANGES} remove({ ARGV[1] })`)

/**
 * Removes the expired instances and reads the others. ARGV: the stream entry at which the last read ended, or empty. If the
 * stream still has that entry, only later changes are returned; it has not after a restart or a failover that lost it.
 * Returns { complete, last entry, count, ms until the next deadline or -1, id, record or nil, id, record or nil, … }.
 */
export const READ: RedisScript = serviceScript(`${CHANGES}
expire()
local entries = ARGV[1] ~= '' and redis.call('xrange', KEYS[3], ARGV[1], '+') or {}
local complete = not entries[1] or entries[1][1] ~= ARGV[1]
local ids = complete and redis.call('zrange', KEYS[1], 0, -1) or {}
if not complete then for at = 2, #entries do ids[at - 1] = entries[at][2][2] end end
local last = redis.call('xrevrange', KEYS[3], '+', '-', 'count', 1)[1]
local due = tonumber(redis.call('zrange', KEYS[1], 0, 0, 'withscores')[2])
local reply = {
  complete and 1 or 0, last and last[1] or '', redis.call('zcard', KEYS[1]), due and math.min(due - now, 2 ^ 30) or -1
}
for _, id in ipairs(ids) do
  reply[#reply + 1] = id
  reply[#reply + 1] = (complete or redis.call('zscore', KEYS[1], id)) and (redis.call('hget', KEYS[2], id) or '')
end
return reply`)

/** Removes the expired instances, and returns the number of the others. */
export const COUNT: RedisScript = serviceScript(`${CHANGES}
expire()
return redis.call('zcard', KEYS[1])`)

/** KEYS: the set of service names. ARGV: a name. */
export const ADD_NAME: RedisScript = redisScript(
  `if redis.call('sismember', KEYS[1], ARGV[1]) == 0 then redis.call('sadd', KEYS[1], ARGV[1]) end`,
)
export const REMOVE_NAME: RedisScript = redisScript(`return redis.call('srem', KEYS[1], ARGV[1])`)
export const HAS_NAME: RedisScript = redisScript(`return redis.call('sismember', KEYS[1], ARGV[1])`)
export const NAMES: RedisScript = redisScript(`return redis.call('smembers', KEYS[1])`)

/** KEYS: the set of service names, or an absent key. A write that changes nothing, since no name is empty; a replica refuses it. */
export const PROBE: RedisScript = redisScript(`return redis.call('srem', KEYS[1], '')`)
