import { type Finding, found } from '../finding.ts'

/** ACLs with `-@dangerous` deny `info`. */
export const REDIS_INFO_DENIED: Finding = {
  severity: 'advice',
  what: 'the user may not run info, so role, eviction policy and persistence were not checked',
  todo: 'run "acl setuser USER +info"',
}

/** Checks, from its `info` output, whether a Redis server is suitable for locks and sessions. `policy` may be that of another shard. */
export function redisFindings(
  info: string,
  policy: string | undefined = evictionPolicyOf(info),
): readonly Finding[] {
  const settingOf = (name: string): string => redisSetting(info, name)
  return found([
    {
      is: settingOf('role') === 'slave',
      severity: 'unfit',
      what: 'it is a replica, which takes no writes and serves no sessions',
      todo: 'name the primary server',
    },
    {
      is: policy !== undefined,
      severity: 'unsafe',
      what: `maxmemory_policy is ${policy}: when memory is full it drops held locks and sessions, so both refuse it`,
      todo: 'run "config set maxmemory-policy noeviction", give them a Redis of their own, or accept the risk with the option allowEviction',
    },
    {
      is: settingOf('aof_enabled') === '0',
      severity: 'unsafe',
      what: 'appendonly is off: a restart loses all locks',
      todo: 'run "config set appendonly yes"; where correctness depends on the lock, use an engine with fencing tokens',
    },
  ])
}

/** The policy by which the server evicts keys. Undefined if it evicts none, or if `info` does not say. */
export function evictionPolicyOf(info: string): string | undefined {
  const policy = redisSetting(info, 'maxmemory_policy')
  const mayEvict = redisSetting(info, 'maxmemory') !== '0' && policy !== 'noeviction' && policy !== ''
  return mayEvict ? policy : undefined
}

export function redisSetting(info: string, name: string): string {
  return new RegExp(`^${name}:(.*?)\\r?$`, 'm').exec(info)?.[1] ?? ''
}
