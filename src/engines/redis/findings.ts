import { type Finding, found } from '../finding.ts'

/** What a Redis is like for locks, by its answer to `info`. */
export function redisFindings(info: string): readonly Finding[] {
  const settingOf = (name: string): string => redisSetting(info, name)
  const policy = settingOf('maxmemory_policy')
  return found([
    {
      is: settingOf('role') === 'slave',
      severity: 'unfit',
      what: 'it is a replica, which takes no writes',
      todo: 'name the primary server',
    },
    {
      is: settingOf('maxmemory') !== '0' && policy !== 'noeviction',
      severity: 'unsafe',
      what: `maxmemory_policy is ${policy}: when memory is full it drops locks that are held`,
      todo: 'run "config set maxmemory-policy noeviction", or give the locks a Redis of their own',
    },
    {
      is: settingOf('aof_enabled') === '0',
      severity: 'unsafe',
      what: 'appendonly is off: after a restart nobody has the locks that he had',
      todo: 'run "config set appendonly yes"; where it must be right, take an engine that gives fencing tokens',
    },
  ])
}

export function redisSetting(info: string, name: string): string {
  return new RegExp(`^${name}:(.*?)\\r?$`, 'm').exec(info)?.[1] ?? ''
}
