import { afterAll, beforeAll, beforeEach, describe, expect, it } from 'vitest'
import { openRedis } from '../../src/engines/index.ts'
import { govern, openLimitStore, openRuleStore } from '../../src/governance/index.ts'
import { connect as connectIds } from '../../src/id/index.ts'
import { RedisLockSession } from '../../src/lock/engines/redis/redis-session.ts'
import { connect as connectLocks } from '../../src/lock/index.ts'
import { openRegistry } from '../../src/registry/index.ts'
import { type RealRedis, startRealRedis } from '../interop/real-redis.ts'
import { command } from '../interop/real-redis-topologies.ts'

const timeoutMs = 60_000

describe('a Redis that has reached maxmemory', () => {
  let redis: RealRedis
  const limitMemory = (bytes) => command(redis.port, 'config', 'set', 'maxmemory', bytes)
  beforeAll(async () => {
    redis = await startRealRedis(['--appendonly', 'yes', '--appendfsync', 'always'])
    await command(redis.port, 'hset', 'fenbu:id', 'format', '1')
  })
  beforeEach(async () => void (await limitMemory(0)))
  afterAll(() => redis.stop())

  it('renews, grants and releases the entries of locks', async () => {
    await using engine = await openRedis(redis.url)
    const session = new RedisLockSession(engine, timeoutMs)
    const entry = { id: 'a1', kind: 'exclusive' }
    await session.enqueue('job', entry)
    await limitMemory(1)
    expect(await Promise.all(session.renewEntries([{ queue: 'job', entry }]))).toEqual([true])
    await session.markGranted('job', entry)
    await session.dequeue('job', entry)
    expect(await session.list('job')).toEqual([])
  })

  it('refuses a new lock with the reason, and grants it once there is room', async () => {
    await using locks = connectLocks(redis.url)
    await limitMemory(1)
    const error = await locks.lock('new', { timeoutMs: 0 }).catch((error) => error)
    expect(`${error.code} ${error.message} ${error.cause}`).toMatch(/^LOCK_.*OOM/)
    await limitMemory(0)
    await (await locks.lock('new', { timeoutMs })).close()
  })

  it('gives ids', async () => {
    await using sources = connectIds(redis.url)
    await limitMemory(1)
    const ids = sources.strict('order')
    expect([await ids.take(), await ids.take()]).toEqual([1n, 2n])
  })

  it('renews, updates, lists and removes an instance, and refuses a new one', async () => {
    await using registry = await openRegistry(redis.url, { verifyMs: 100 })
    const instance = { service: 'order', host: '127.0.0.1', port: 1 }
    const registration = await registry.register(instance, { timeoutMs })
    await limitMemory(1)
    const deadline = async () =>
      Number(
        (
          await command(redis.port, 'zrange', 'fenbu:registry:{order}:deadlines', 0, 0, 'withscores')
        ).flat()[1],
      )
    const before = await deadline()
    await expect.poll(deadline, { timeout: timeoutMs }).toBeGreaterThan(before)
    await registration.update({ weight: 7 }, { timeoutMs })
    expect((await registry.watch('order').ready({ timeoutMs })).instances).toMatchObject([{ weight: 7 }])
    await expect(registry.register({ ...instance, port: 2 }, { timeoutMs })).rejects.toMatchObject({
      code: 'REGISTRY_REFUSED',
    })
    await registration.deregister()
    expect(await registry.services()).toEqual([])
  })

  it('serves the stored rules, and refuses a change', async () => {
    await using store = await openRuleStore(redis.url, { timeoutMs })
    await store.set({ format: 1, rules: [] })
    await limitMemory(1)
    await expect(store.set({ format: 1, rules: [] })).rejects.toMatchObject({ code: 'ENGINE_REFUSED' })
    expect(await store.get()).toMatchObject({ version: 1 })
  })

  it('enforces a shared limit', async () => {
    await using limitStore = openLimitStore(redis.url, { timeoutMs })
    const limit = {
      type: 'token-bucket',
      perSecond: 0.0001,
      burst: 1,
      shared: { name: 'sms', whenStoreDown: 'allow' },
    }
    const guard = govern({ limit, limitStore })
    await limitMemory(1)
    await guard.run(() => {})
    await expect(guard.run(() => {})).rejects.toMatchObject({ code: 'GOVERNANCE_LIMITED' })
  })
})
