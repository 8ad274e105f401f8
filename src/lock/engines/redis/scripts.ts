import {
  allowWhenFull,
  type RedisScript,
  redisScript,
  slotScript,
} from '../../../platform/engines/redis/index.ts'

/**
 * A queue is three keys: `places` (entries by arrival), `ends` (entries by expiry time, in ms since 1970 by the
 * server's clock) and `passed` (entries marked as granted). The keys expire with the last entry. Each script first
 * removes expired entries, and notifies waiters on the entry's channel. The message is only a hint, so an ACL that
 * forbids the channel does not fail the script. A full server refuses only `ENQUEUE`.
 *
 * `passed` is a hint too, and usually absent. While the slot migrates, a node refuses access to an absent key, and creating it
 * could collide with a copy on the other node. So the scripts use `pcall` for it, and do not add to it then.
 */
const NOW = `
local places, ends, passed = KEYS[1], KEYS[2], KEYS[3]
local time = redis.call('TIME')
local now = time[1] * 1000 + math.floor(time[2] / 1000)`
const SWEEP = `
local function drop(place)
  redis.call('ZREM', places, place)
  redis.call('ZREM', ends, place)
  redis.pcall('SREM', passed, place)
  redis.pcall('PUBLISH', places .. ':' .. place, 'left')
end
local function keep()
  local last = redis.call('ZRANGE', ends, -1, -1, 'WITHSCORES')[2]
  if not last then return end
  redis.call('PEXPIREAT', places, last)
  redis.call('PEXPIREAT', ends, last)
  redis.pcall('PEXPIREAT', passed, last)
end
for _, dead in ipairs(redis.call('ZRANGEBYSCORE', ends, '-inf', now)) do drop(dead) end
`
const BEGIN = `${NOW}${SWEEP}`

const queueScript = (text: string): RedisScript => slotScript(text, 2)

/**
 * Arguments: entry, TTL in ms, and for a try-lock the entry's label. Returns a list of the entry's expiry time and the queue in FIFO
 * order. An uncontended lock takes a fast path, which returns only the expiry time. A try-lock that `statusOf` would not grant is
 * not added.
 */
export const ENQUEUE: RedisScript = queueScript(`${NOW}
if not isMigrating and redis.call('EXISTS', places, ends) == 0 then
  redis.call('ZADD', places, '1', ARGV[1])
  local expiry = string.format('%.0f', now + ARGV[2])
  redis.call('ZADD', ends, expiry, ARGV[1])
  redis.call('PEXPIREAT', places, expiry)
  redis.call('PEXPIREAT', ends, expiry)
  return now + ARGV[2]
end${SWEEP}
if not redis.call('ZSCORE', places, ARGV[1]) then
  if ARGV[3] then
    local ahead = redis.call('ZRANGE', places, 0, -1)
    local permits = tonumber(string.match(ARGV[3], '%d+') or '')
    for number, place in ipairs(ahead) do
      if ARGV[3] == 'exclusive' or string.match(place, ':(.*)') ~= ARGV[3] or number == permits then
        table.insert(ahead, 1, 0)
        return ahead
      end
    end
  end
  local last = redis.call('ZRANGE', places, -1, -1, 'WITHSCORES')[2] or 0
  redis.call('ZADD', places, last + 1, ARGV[1])
end
redis.call('ZADD', ends, now + ARGV[2], ARGV[1])
keep()
local reply = redis.call('ZRANGE', places, 0, -1)
table.insert(reply, 1, now + ARGV[2])
return reply`)

/** Takes one key of a queue. Returns the time of the server that stores it. */
export const CLOCK: RedisScript = redisScript(`${NOW}
return now`)

export const LIST: RedisScript = queueScript(`${BEGIN}
return redis.call('ZRANGE', places, 0, -1)`)

/** Arguments: TTL in ms, entries. Returns the entries that no longer exist. */
export const RENEW: RedisScript = queueScript(`${BEGIN}
${allowWhenFull('sorted set', 'ends')}
local gone = {}
for at = 2, #ARGV do
  if redis.call('ZSCORE', places, ARGV[at]) then redis.call('ZADD', ends, now + ARGV[1], ARGV[at])
  else gone[#gone + 1] = ARGV[at] end
end
keep()
return gone`)

/** Argument: entry. The only entry of a queue has no waiter to notify. */
export const DEQUEUE: RedisScript = queueScript(`
local first = redis.call('ZRANGE', KEYS[1], '0', '1')
if not isMigrating and #first == 1 and first[1] == ARGV[1] then return redis.call('DEL', unpack(KEYS)) end${BEGIN}
drop(ARGV[1])`)

/** Argument: entry. */
export const MARK_GRANTED: RedisScript = queueScript(`${BEGIN}
if redis.call('ZSCORE', places, ARGV[1]) then
  ${allowWhenFull('sorted set', 'ends')}
  if not isMigrating then redis.call('SADD', passed, ARGV[1]) end
  redis.pcall('PUBLISH', places .. ':' .. ARGV[1], 'passed')
  keep()
end`)

/** Argument: entry. Returns its remaining TTL in ms, 0 if it is gone, or -1 if it was marked as granted. */
export const STATE: RedisScript = queueScript(`${BEGIN}
if redis.pcall('SISMEMBER', passed, ARGV[1]) == 1 then return -1 end
local last = redis.call('ZSCORE', ends, ARGV[1])
return last and last - now or 0`)
