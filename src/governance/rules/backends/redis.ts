import type { EngineCallOptions } from '../../../platform/engines/index.ts'
import { type RedisEngine, redisScript } from '../../../platform/engines/redis/index.ts'
import type { RulePaths } from '../rule-paths.ts'
import type { RuleBackend } from './rule-backend.ts'

/** ARGV: a field. Returns its value and the value's SHA-1, or nothing. */
const GET = redisScript(`local value = redis.call('hget', KEYS[1], ARGV[1])
return value and { value, redis.sha1hex(value) } or {}`)

const FIELDS = redisScript(`return redis.call('hkeys', KEYS[1])`)

/** ARGV: the SHA-1 of the record in force or empty, the new version, its record, the expired versions. */
const REPLACE = redisScript(`local value = redis.call('hget', KEYS[1], 'current')
if (value and redis.sha1hex(value) or '') ~= ARGV[1] then return 0 end
redis.call('hset', KEYS[1], 'current', ARGV[3], ARGV[2], ARGV[3])
for at = 4, #ARGV do redis.call('hdel', KEYS[1], ARGV[at]) end
redis.call('publish', KEYS[1], '')
return 1`)

/** Rules in the hash `fenbu:rules`: the field `current`, and one field per version. A channel of that name announces changes. */
export function redisBackend(engine: RedisEngine, { root }: RulePaths, call: EngineCallOptions): RuleBackend {
  const key = `${root}:rules`
  const get = async (
    field: string,
    signal?: AbortSignal,
  ): Promise<{ data: Uint8Array; revision: string } | undefined> => {
    const [value, revision] = (await engine.run(GET, [key], [field], {
      ...call,
      ...(signal && { signal }),
    })) as string[]
    return value === undefined ? undefined : { data: Buffer.from(value), revision: revision! }
  }
  let isWatching = false
  return {
    location: `${engine.url} at ${key}`,
    current: (signal) => get('current', signal),
    async versions() {
      const fields = (await engine.run(FIELDS, [key], [], call)) as string[]
      return fields
        .filter((field) => /^\d{1,10}$/.test(field))
        .map(Number)
        .sort((one, other) => one - other)
    },
    read: async (version) => (await get(String(version)))?.data,
    async replace({ before, version, data, expired }) {
      const args = [before?.revision ?? '', version, new TextDecoder().decode(data), ...expired].map(String)
      return (await engine.run(REPLACE, [key], args, call)) === 1
    },
    async watch(listener) {
      if (!isWatching) await engine.subscribe(key, listener)
      isWatching = true
    },
    close: () => engine.close(),
  }
}
