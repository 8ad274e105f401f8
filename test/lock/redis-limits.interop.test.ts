import { Redis } from 'ioredis'
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { connect as connectApp } from '../../src/index.ts'
import { connect, fenced, type Lease } from '../../src/lock/index.ts'
import { realRedisInstalled, startRealRedis } from '../interop/real-redis.ts'
import { failure } from './contract.ts'

describe('locks on Redis', () => {
  it('run where the Debian package redis-server is installed', () => expect(realRedisInstalled).toBe(true))

  it('can be held twice: a Redis that restarts without its data grants them again', async () => {
    const redis = await startRealRedis()
    onTestFinished(() => redis.stop())
    const [first, second] = [connect(redis.url, { ttlMs: 30_000 }), connect(redis.url, { ttlMs: 30_000 })]
    onTestFinished(() => first.close())
    onTestFinished(() => second.close())
    const lease: Lease = await first.lock('sku/42')
    await redis.kill()
    await redis.start()
    const other = await second.lock('sku/42')
    expect([lease.isHeld(), other.isHeld()]).toEqual([true, true])
    // No token distinguishes the two holders.
    expect(() => fenced(lease)).toThrow(expect.objectContaining({ code: 'LOCK_NOT_FENCED' }))
    // @ts-expect-error a guard does not compile without a token
    const { token } = other
    expect(token).toBeUndefined()
  })

  it('work with a client that has no offline queue and is still connecting', async () => {
    const redis = await startRealRedis()
    onTestFinished(() => redis.stop())
    const client = new Redis(redis.url, { enableOfflineQueue: false })
    onTestFinished(() => client.disconnect())
    const locks = connect({ redis: client })
    onTestFinished(() => locks.close())
    expect((await locks.lock('sku/42')).isHeld()).toBe(true)
  })

  it('are lost as soon as a renewal finds them gone', async () => {
    const redis = await startRealRedis()
    onTestFinished(() => redis.stop())
    const locks = connect(redis.url, { ttlMs: 3_000 })
    onTestFinished(() => locks.close())
    const lease = await locks.lock('sku/42')
    await redis.kill()
    await redis.start()
    await new Promise((resolve) => lease.signal.addEventListener('abort', resolve))
    expect(lease.signal.reason).toMatchObject({ code: 'LOCK_LOST' })
    await (await locks.lock('sku/42')).close()
  })

  it('are those of an application that names it, without tokens in their type', async () => {
    const redis = await startRealRedis()
    onTestFinished(() => redis.stop())
    const lock = redis.url as `redis://${string}`
    const app = await connectApp({ registry: 'static:order=127.0.0.1:1', lock })
    onTestFinished(() => app.close())
    const lease = await app.lock('sku/42')
    // @ts-expect-error a guard does not compile without a token
    expect(lease.token).toBeUndefined()
    const others = connect(lock)
    onTestFinished(() => others.close())
    expect(await failure(others.lock('sku/42', { timeoutMs: 0 }))).toMatchObject({
      code: 'LOCK_TIMEOUT',
    })
  })

  it("send the next waiter's read together with a release in the same client", async () => {
    const redis = await startRealRedis()
    onTestFinished(() => redis.stop())
    const client = new Redis(redis.url)
    onTestFinished(() => client.disconnect())
    const locks = connect({ redis: client }, { ttlMs: 60_000 })
    onTestFinished(() => locks.close())
    const first = await locks.lock('sku/42')
    const waiting = locks.lock('sku/42')
    await vi.waitUntil(async () => (await client.pubsub('CHANNELS')).length > 0, { timeout: 10_000 })
    const members = await client.zrange('fenbu:{lock:sku/42}:places', '0', '-1')
    expect(members).toHaveLength(2)

    const sent = vi.spyOn(client, 'evalsha')
    const releasing = first.close()
    // No reply can arrive while only microtasks run.
    for (let turn = 0; turn < 100; turn++) await Promise.resolve()
    expect(sent.mock.calls.map((args) => args.flat().at(-1))).toEqual(members)

    await releasing
    expect((await waiting).isHeld()).toBe(true)
  })

  it('work over a client that is handed in, which stays open', async () => {
    const redis = await startRealRedis()
    onTestFinished(() => redis.stop())
    const { Redis } = await import('ioredis')
    const client = new Redis(redis.url)
    onTestFinished(() => client.disconnect())
    const locks = connect({ redis: client })
    const lease = await locks.lock('sku/42')
    expect(await failure(locks.lock('sku/42', { timeoutMs: 0 }))).toMatchObject({ code: 'LOCK_TIMEOUT' })
    await lease.close()
    await locks.close()
    expect(await client.ping()).toBe('PONG')
    expect(await client.keys('*')).toEqual([])
  })
})
