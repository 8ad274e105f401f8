import { isFenbuError } from '../../base/index.ts'
import type { EngineCallOptions } from '../engine.ts'
import { type Finding, found } from '../finding.ts'
import { onAnyShard } from './cluster.ts'
import type { RedisEngine } from './redis.ts'
import { redisScript } from './scripts.ts'

/** The commands that each module needs beyond those of its connection. `docs/reference/engines.md` has the same lists. */
export const REDIS_COMMANDS: Readonly<Record<string, string>> = {
  sessions: 'getrange mget pexpire pttl set time zadd zrange zrem zremrangebyscore zscore',
  takeover: 'del get pttl',
  locks:
    'del exists pexpireat publish sadd sismember srem subscribe time unsubscribe zadd zrange zrangebyscore zrem zscore',
  ids: 'config|get hdel hget hset',
  registry:
    'del exists hdel hexists hget hset publish sadd sismember smembers srem subscribe time unsubscribe xadd xrange xrevrange zadd zcard zrange zrangebyscore zrem zscore',
  rules: 'hdel hget hkeys hset publish subscribe unsubscribe',
  limits: 'hdel hmget hset pexpire time',
}

/** No module stores anything under this key. */
const KEY = 'fenbu:doctor'

/**
 * ARGV: commands, of which it runs none. Returns `allowed`, `denied` or `unknown` for each, or nothing before Redis 7. Later
 * versions check the number of arguments, so each number is tried. The key also stands for a channel.
 */
const CHECK = redisScript(`if not redis.acl_check_cmd then return {} end
local function check(command)
  for count = 4, 0, -1 do
    local words = {}
    for word in string.gmatch(command, '[^|]+') do words[#words + 1] = word end
    for _ = 1, count do words[#words + 1] = KEYS[1] end
    local isValid, isAllowed = pcall(redis.acl_check_cmd, unpack(words))
    if isValid then return isAllowed and 'allowed' or 'denied' end
  end
  return 'unknown'
end
local verdicts = {}
for at, command in ipairs(ARGV) do verdicts[at] = check(command) end
return verdicts`)

/** Finds the commands that the user may not run or the server lacks. They are only advice: an application may use other modules. */
export async function redisRightsFindings(
  engine: RedisEngine,
  options: EngineCallOptions,
): Promise<readonly Finding[]> {
  const commands = [...new Set(Object.values(REDIS_COMMANDS).flatMap((list) => list.split(' ')))].sort()
  let verdicts: readonly string[] = []
  try {
    await onAnyShard(engine, KEY, async (key) => {
      verdicts = (await engine.run(CHECK, [key], commands, options)) as string[]
    })
  } catch (error) {
    if (!isFenbuError(error, 'ENGINE_REFUSED')) throw error
    const todo = /NOPERM|unknown command/.test(error.message)
      ? 'every module needs scripts: run "acl setuser USER +eval +evalsha ~fenbu:*", and rename neither command'
      : 'correct that, and check again'
    return [{ severity: 'advice', what: `it runs no script on the key ${KEY}: ${error.message}`, todo }]
  }

  const denied = commands.filter((_, at) => verdicts[at] === 'denied')
  const unknown = commands.filter((_, at) => verdicts[at] === 'unknown')
  const rules = denied.map((command) => `+${command}`)
  if (denied.includes('publish') || denied.includes('subscribe')) rules.push('&fenbu:*')
  return found([
    {
      is: verdicts.length === 0,
      severity: 'advice',
      what: "the user's rights were not checked, which needs Redis 7",
      todo: 'compare "acl getuser USER" with the rights in the engine reference',
    },
    {
      is: denied.length > 0,
      severity: 'advice',
      what: `the user may not run ${withModules(denied)}`,
      todo: `for the modules that you use, run "acl setuser USER ${rules.join(' ')}"`,
    },
    {
      is: unknown.length > 0,
      severity: 'advice',
      what: `the server has disabled or renamed ${withModules(unknown)}`,
      todo: 'remove the rename-command settings, or keep these modules on another engine',
    },
  ])
}

function withModules(commands: readonly string[]): string {
  const modulesOf = (command: string): string[] =>
    Object.entries(REDIS_COMMANDS).flatMap(([module, list]) =>
      list.split(' ').includes(command) ? [module] : [],
    )
  return commands.map((command) => `${command} (for ${modulesOf(command).join(', ')})`).join(', ')
}
