import { readFileSync } from 'node:fs'
import { expect, it } from 'vitest'
import { REDIS_COMMANDS } from '../../../../src/platform/engines/redis/rights.ts'
import { rightsOf, rightsTable } from './rights.ts'

/** The file with each module's scripts. */
const SCRIPTS = {
  sessions: 'session/backends/redis.ts',
  takeover: 'session/takeover/take-over.ts',
  locks: 'lock/engines/redis/scripts.ts',
  ids: 'id/stores/redis.ts',
  registry: 'registry/leased/redis-scripts.ts',
  rules: 'governance/rules/backends/redis.ts',
  limits: 'governance/shared-limits/redis-buckets.ts',
}

it('the Chinese page lists the same rights', () => {
  expect(rightsTable('docs/zh-CN/reference/engines.md', '权限')).toEqual(rightsTable())
})

it.each(Object.keys(REDIS_COMMANDS))(
  'the page lists the Redis commands that doctor checks for %s',
  (module) => {
    const rules = rightsOf('Redis', module).at(-1).split(' ')
    const commands = rules.filter((rule) => rule.startsWith('+')).map((rule) => rule.slice(1))
    expect(commands).toEqual(REDIS_COMMANDS[module].split(' '))
  },
)

// The suite of conditions does not reach every branch of every script.
it.each(Object.keys(REDIS_COMMANDS))('the page lists every command in the scripts of %s', (module) => {
  const calls = readFileSync(`src/${SCRIPTS[module]}`, 'utf8').matchAll(/redis\.p?call\('(\w+)'/g)
  const commands = [...calls].map(([, name]) => name.toLowerCase())
  expect(commands).not.toEqual([])
  expect(REDIS_COMMANDS[module].split(' ')).toEqual(expect.arrayContaining(commands))
})
