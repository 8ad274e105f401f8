import { Redis } from 'ioredis'
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest'
import { connect } from '../../../src/index.ts'
import { connect as connectLocks } from '../../../src/lock/index.ts'
import { examine } from '../../../src/tools/cli/diagnosis/diagnosis.ts'
import { startRealRedis } from '../../interop/real-redis.ts'
import { command, startRealRedisCluster } from '../../interop/real-redis-topologies.ts'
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

async function useBoth(target, options = {}) {
  const sessions = await clientsOf(target)(options)
  await using locks = connectLocks(target, options)
  await using lease = await locks.lock('job')
  return [(await sessions.load((await sessions.create({ userId: 7 })).id)).data.userId, lease.isHeld()]
}

const refusal = (effect) => ({
  code: 'ENGINE_EVICTS',
  message: expect.stringMatching(`volatile-lru.*${effect}.*noeviction.*allowEviction`),
})

it('sessions and locks refuse a Redis that may evict keys, until its policy is corrected', async () => {
  await configure('1gb', 'volatile-lru')
  for (const target of [server.url, { redis: clientWith({}) }])
    await expect(clientsOf(target)()).rejects.toMatchObject(refusal('destroyAllOf'))

  await using locks = connectLocks(server.url)
  for (const call of [() => locks.ready(), () => locks.lock('job'), () => locks.lead('job', async () => {})])
    await expect(call()).rejects.toMatchObject(refusal('second holder'))
  await configure('1gb', 'noeviction')
  expect((await locks.lock('job')).isHeld()).toBe(true)
})

it('a later change of the policy does not stop locks that are in use', async () => {
  await configure('1gb', 'noeviction')
  await using locks = connectLocks(server.url)
  await locks.ready()
  await configure('1gb', 'volatile-lru')
  expect((await locks.lock('job', { ttlMs: 40_000 })).isHeld()).toBe(true)
})

it.each([
  ['0', 'allkeys-lru', {}],
  ['1gb', 'noeviction', {}],
  ['1gb', 'volatile-lru', { allowEviction: true }],
])('they accept maxmemory %s and %s with %j', async (memory, policy, options) => {
  await configure(memory, policy)
  expect(await useBoth(server.url, options)).toEqual([7, true])
})

it('they work with an account that may not read the policy', async () => {
  await configure('1gb', 'volatile-lru')
  const redis = clientWith({ username: 'shop', password: 'secret', enableReadyCheck: false })
  expect(await useBoth({ redis })).toEqual([7, true])
})

it('an application is refused at its start if it names that Redis for locks or sessions, and may use it as a registry', async () => {
  await configure('1gb', 'volatile-lru')
  const { url } = server
  for (const to of [{ lock: url }, { registry: url, lock: url }])
    await expect(connect(to)).rejects.toMatchObject(refusal('second holder'))

  for (const to of [
    { session: url },
    { registry: url, session: url },
    { session: { redis: clientWith({}) } },
  ])
    await expect(connect(to)).rejects.toMatchObject(refusal('destroyAllOf'))

  await using app = await connect(url)
  await expect(app.lock('job')).rejects.toMatchObject(refusal('second holder'))
  await expect(app.sessions({ namespace: 'shop' })).rejects.toMatchObject(refusal('destroyAllOf'))

  await using accepting = await connect({ lock: url, session: url }, { allowEviction: true })
  expect((await accepting.lock('job')).isHeld()).toBe(true)
  expect(await (await accepting.sessions({ namespace: 'shop' })).load('unknown')).toBeUndefined()
})

it('a change of the policy after the start of an application does not stop its first lock or its sessions', async () => {
  await configure('1gb', 'noeviction')
  const { url } = server
  await using implied = await connect(url)
  await using named = await connect({ lock: url, session: url })
  await configure('1gb', 'volatile-lru')
  for (const app of [implied, named]) {
    await using lease = await app.lock('first')
    expect(lease.isHeld()).toBe(true)
    expect(await (await app.sessions({ namespace: 'shop' })).load('unknown')).toBeUndefined()
  }
})

it('an application leaves a lazy client unconnected, and its sessions then refuse the policy', async () => {
  await configure('1gb', 'volatile-lru')
  const redis = clientWith({ lazyConnect: true })
  await using app = await connect({ session: { redis } })
  await redis.connect()
  await expect(app.sessions({ namespace: 'shop' })).rejects.toMatchObject(refusal('destroyAllOf'))
})

it('one evicting shard of a Cluster is refused, and fenbu doctor reports it', async () => {
  const { ports, stop } = await startRealRedisCluster()
  onTestFinished(stop)
  const url = `redis://127.0.0.1:${ports[0]}?cluster=true`
  expect(await useBoth(url)).toEqual([7, true])

  await command(ports.at(-1), 'config', 'set', 'maxmemory', '1gb', 'maxmemory-policy', 'volatile-lru')
  await using locks = connectLocks(url)
  await expect(locks.ready()).rejects.toMatchObject(refusal('second holder'))
  await expect(clientsOf(url)()).rejects.toMatchObject(refusal('destroyAllOf'))
  expect((await examine(url)).findings).toContainEqual({
    severity: 'unsafe',
    what: expect.stringMatching(/volatile-lru.*refuse/),
    todo: expect.stringContaining('allowEviction'),
  })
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
