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

/**
 * Defines `view`, which returns the number of entries ahead of a score, followed by those of them that decide the status of an entry
 * with that score and label. This must agree with `statusOf`. The rank is searched for, because the documented ACL lacks `ZRANK`.
 */
const VIEW_FUNCTION = `
local function rankOf(score)
  local low, high = 0, score - (redis.call('ZRANGE', places, 0, 0, 'WITHSCORES')[2] or score)
  while low < high do
    local middle = math.floor((low + high) / 2)
    local found = redis.call('ZRANGE', places, middle, middle, 'WITHSCORES')[2]
    if found and tonumber(found) < score then low = middle + 1 else high = middle end
  end
  return low
end
local function writerBefore(rank)
  for last = rank - 1, 0, -100 do
    local page = redis.call('ZRANGE', places, math.max(0, last - 99), last)
    for at = #page, 1, -1 do
      if string.find(page[at], ':exclusive', 1, true) then return page[at] end
    end
  end
end
local function view(score, label)
  local rank = rankOf(score)
  if rank == 0 then return {0} end
  if label == 'shared' then return {rank, writerBefore(rank)} end
  local permits = tonumber(string.match(label, '%d+') or 0)
  local reply = permits > 0 and redis.call('ZRANGE', places, 0, math.min(rank, permits) - 1) or {}
  table.insert(reply, 1, rank)
  if rank > permits then table.insert(reply, redis.call('ZRANGE', places, rank - 1, rank - 1)[1]) end
  return reply
end
local label = string.match(ARGV[1], ':(.*)')
local score = tonumber(redis.call('ZSCORE', places, ARGV[1]) or '')
`

const queueScript = (text: string): RedisScript => slotScript(text, 2)

/**
 * Arguments: entry, TTL in ms, and a third one for a try-lock. Returns a list of the entry's expiry time, its score and its `view`,
 * followed by the entry and the one behind it. An uncontended lock takes a fast path, which returns only the expiry time. A try-lock
 * that `statusOf` would not grant is not added.
 */
export const ENQUEUE: RedisScript = queueScript(`${NOW}
if not isMigrating and redis.call('EXISTS', places, ends) == 0 then
  redis.call('ZADD', places, '1', ARGV[1])
  local expiry = string.format('%.0f', now + ARGV[2])
  redis.call('ZADD', ends, expiry, ARGV[1])
  redis.call('PEXPIREAT', places, expiry)
  redis.call('PEXPIREAT', ends, expiry)
  return now + ARGV[2]
end${SWEEP}${VIEW_FUNCTION}
local isNew = not score
score = score or (redis.call('ZRANGE', places, -1, -1, 'WITHSCORES')[2] or 0) + 1
local reply = view(score, label)
local rank = reply[1]
table.insert(reply, 1, score)
table.insert(reply, 1, now + ARGV[2])
if isNew and ARGV[3] then
  local permits = tonumber(string.match(label, '%d+') or '')
  for number, place in ipairs({unpack(reply, 4)}) do
    if label == 'exclusive' or string.match(place, ':(.*)') ~= label or number == permits then return reply end
  end
end
if isNew then redis.call('ZADD', places, score, ARGV[1]) end
redis.call('ZADD', ends, now + ARGV[2], ARGV[1])
keep()
for _, place in ipairs(redis.call('ZRANGE', places, rank, rank + 1)) do table.insert(reply, place) end
return reply`)

/** Argument: entry. Returns its `view` followed by the entry, or only 0 if it is gone. */
export const VIEW: RedisScript = queueScript(`${BEGIN}${VIEW_FUNCTION}
if not score then return {0} end
local reply = view(score, label)
table.insert(reply, ARGV[1])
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
