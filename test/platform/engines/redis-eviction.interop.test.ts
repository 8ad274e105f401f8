import { Redis } from 'ioredis'
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest'
import { connect as connectLocks } from '../../../src/lock/index.ts'
import { startRealRedis } from '../../interop/real-redis.ts'
import { command } from '../../interop/real-redis-topologies.ts'
import { emittedWarnings } from '../../mq/emitted-warnings.ts'
import { clientsOf } from '../../session/clients.ts'

let server: Awaited<ReturnType<typeof startRealRedis>>
beforeAll(async () => {
  // With these settings, `object freq` counts each access.
  server = await startRealRedis(['--lfu-log-factor', '0', '--lfu-decay-time', '0'])
  await command(server.port, 'acl', 'setuser', 'shop', 'on', '>secret', '~*', '&*', '+@all', '-info')
})
afterAll(() => server.stop())

const configure = (memory, policy) =>
  command(server.port, 'config', 'set', 'maxmemory', memory, 'maxmemory-policy', policy)

function clientWith(options) {
  const redis = new Redis(server.url, options)
  onTestFinished(() => redis.disconnect())
  return redis
}

async function warningsOn(target) {
  const warnings = emittedWarnings()
  const sessions = await clientsOf(target)()
  await using locks = connectLocks(target)
  for (const ttlMs of [30_000, 40_000]) {
    await sessions.load((await sessions.create({ userId: 7 })).id)
    await (await locks.lock('job', { ttlMs })).close()
  }
  return warnings
}

it('sessions and locks each warn once of a Redis that may evict keys', async () => {
  await configure('1gb', 'volatile-lru')
  expect(await warningsOn(server.url)).toEqual([
    { type: 'FenbuRedisEviction', problem: expect.stringMatching(/volatile-lru.*destroyAllOf.*noeviction/) },
    { type: 'FenbuRedisEviction', problem: expect.stringMatching(/volatile-lru.*second holder/) },
  ])
})

it.each([
  ['0', 'allkeys-lru'],
  ['1gb', 'noeviction'],
])('they do not warn with maxmemory %s and %s', async (memory, policy) => {
  await configure(memory, policy)
  expect(await warningsOn(server.url)).toEqual([])
})

it('they work with an account that may not read the policy', async () => {
  await configure('1gb', 'volatile-lru')
  const redis = clientWith({ username: 'shop', password: 'secret', enableReadyCheck: false })
  expect(await warningsOn({ redis })).toEqual([])
})

it("each load of a session is also an access to its user's index", async () => {
  await configure('0', 'volatile-lfu')
  const sessions = await clientsOf({ redis: clientWith({ keyPrefix: 'shop:' }) })()
  const made = await Promise.all([{ cart: 1 }, { userId: 7 }].map((data) => sessions.create(data)))
  const [index] = await command(server.port, 'keys', 'shop:*:user:*')
  const accesses = () => command(server.port, 'object', 'freq', index)

  const before = await accesses()
  await sessions.load(made[1].id)
  await Promise.all(['unknown', made[0].id, made[1].id].map((id) => sessions.load(id)))
  expect(await accesses()).toBe(before + 2)
})
