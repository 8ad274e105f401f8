import { afterAll, beforeAll, beforeEach, describe, expect, it } from 'vitest'
import { RedisLockSession } from '../../../src/lock/engines/redis/redis-session.ts'
import { openRedis } from '../../../src/platform/engines/redis/index.ts'
import { openRegistry } from '../../../src/registry/index.ts'
import { type RealRedis, startRealRedis } from '../../interop/real-redis.ts'
import { command } from '../../interop/real-redis-topologies.ts'

const timeoutMs = 60_000

// Renewals are background work. The calls of the modules are in `conditions/`.
describe('a Redis that has reached maxmemory', () => {
  let redis: RealRedis
  const limitMemory = (bytes) => command(redis.port, 'config', 'set', 'maxmemory', bytes)
  beforeAll(async () => {
    redis = await startRealRedis()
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

  it('renews the lease of an instance', async () => {
    await using registry = await openRegistry(redis.url, { verifyMs: 100 })
    const instance = { service: 'order', host: '127.0.0.1', port: 1 }
    await registry.register(instance, { timeoutMs })
    await limitMemory(1)
    const deadline = async () =>
      Number(
        (
          await command(redis.port, 'zrange', 'fenbu:registry:{order}:deadlines', 0, 0, 'withscores')
        ).flat()[1],
      )
    const before = await deadline()
    await expect.poll(deadline, { timeout: timeoutMs }).toBeGreaterThan(before)
  })
})
