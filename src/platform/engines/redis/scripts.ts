import { createHash } from 'node:crypto'

/** A Lua script, which the server runs atomically. */
export interface RedisScript {
  readonly text: string
  readonly sha1: string
  /** The form for a Cluster. It declares only the first key; the others follow the arguments, with the client's `keyPrefix`. */
  readonly onCluster?: RedisScript
}

export function redisScript(text: string): RedisScript {
  return { text, sha1: createHash('sha1').update(text).digest('hex') }
}

/**
 * A script with three keys in one Cluster slot that also runs while the slot migrates. Redis then refuses every command that
 * declares several keys unless all exist on one node. This script runs on the node that has the first key, or on the new node if
 * that key is absent.
 *
 * The first `together` keys must be created and removed together. While they are on different nodes, the script fails with
 * `TRYAGAIN`. Otherwise it sees the Lua variable `isMigrating`, which is true if the slot migrates and a key is absent from the
 * node. A command may then name only one key, and on the old node only an existing one. A script that fails there because it has
 * removed its own keys is run again, so it must be idempotent.
 */
export function slotScript(text: string, together: 2 | 3): RedisScript {
  const onCluster = redisScript(`local KEYS = { KEYS[1], ARGV[#ARGV - 1], ARGV[#ARGV] }
table.remove(ARGV)
table.remove(ARGV)
local function isRefused(count) return type(redis.pcall('exists', unpack(KEYS, 1, count))) == 'table' end
local isMigrating = isRefused(3)
if isMigrating and redis.call('exists', KEYS[1]) == 1 and isRefused(${together}) then
  return redis.error_reply('TRYAGAIN the keys are on two nodes')
end
${text}`)
  return { ...redisScript(`local isMigrating = false\n${text}`), onCluster }
}

/**
 * A Lua statement after which the script may write on a server that has reached `maxmemory`. Redis refuses a command that can
 * use memory only if it is the script's first write, and this is a write that changes nothing. The key must be a sorted set
 * or a hash without an empty member, or absent. For scripts that renew or release, and add little or nothing.
 */
export function allowWhenFull(type: 'sorted set' | 'hash', key: string): string {
  return `redis.pcall('${type === 'hash' ? 'hdel' : 'zrem'}', ${key}, '')`
}
