import { Redis } from 'ioredis'
import { expect, onTestFinished, test, vi } from 'vitest'
import { startRealRedis } from '../interop/real-redis.ts'
import { sharedRedis } from '../interop/shared-engines.ts'
import { clientsOf, cookie, HOUR, MINUTE, stopClock, warnings } from './clients.ts'
import { browser, startExpress } from './web-apps.ts'

function clientOf(url) {
  const redis = new Redis(url)
  onTestFinished(() => redis.disconnect())
  return redis
}

/** The behaviour that is particular to Redis and Valkey. */
export function describeRedis(build = undefined) {
  test("a logout through Passport takes the session out of the user's index", async () => {
    const { url } = await sharedRedis(build)
    const web = await startExpress((await clientsOf(url)()).store())
    const [user, redis] = [browser(), clientOf(url)]
    await user.get(web, '/login')
    const [index] = await redis.keys('*:user:*')
    const [session] = await redis.zrange(index, 0, -1)
    await user.get(web, '/logout')
    // The one entry that remains is the device record.
    expect(await redis.zrange(index, 0, -1)).toEqual([expect.not.stringContaining(session)])
  })

  test('a login to the same session stays in the index, however late the logout before it cleans up', async () => {
    const { url } = await sharedRedis(build)
    const [connect, redis] = [clientsOf(url), clientOf(url)]
    const other = await connect()
    const { id } = await other.create({ userId: 7 })
    const session = await (await connect({}, { redis })).load(id)
    const evalsha = redis.evalsha.bind(redis)
    vi.spyOn(redis, 'evalsha').mockImplementation(async (...values) => {
      const again = await other.load(id)
      if (again.data.userId === undefined) await Object.assign(again, { data: { userId: 7 } }).save()
      return evalsha(...values)
    })
    await Object.assign(session, { data: {} }).save()
    expect(await other.listOf(7)).toHaveLength(1)
  })

  test('at maxmemory, sessions are read, extended and ended, and nothing else is stored', async () => {
    const server = await startRealRedis(['--maxmemory-policy', 'noeviction'], build)
    onTestFinished(() => server.stop())
    const [advance, warned, redis] = [stopClock(), warnings(), clientOf(server.url)]
    const sessions = await clientsOf(server.url)({ idleTimeoutMs: HOUR })
    const [store, user] = [sessions.store(), browser()]
    const web = await startExpress(store)
    await user.get(web, '/login')
    const made = await Promise.all([1, 2, 3, 4].map((userId) => sessions.create({ userId })))
    const handle = sessions.handleOf(made[2].id)
    await made[2].regenerate()
    await redis.config('SET', 'maxmemory', '1')

    // The sessions outlive both their first expiry and their first index entries.
    for (let request = 0; request < 3; request++) {
      advance(50 * MINUTE)
      expect(await Promise.all(made.map(({ id }) => sessions.load(id)))).not.toContain(undefined)
      expect(await user.get(web)).toMatchObject({ user: 'ada' })
    }
    expect(warned).toEqual([])

    const [keys, full] = [await redis.dbsize(), { message: expect.stringContaining('OOM') }]
    await expect(sessions.create({ userId: 5 })).rejects.toMatchObject(full)
    await expect(store.set('new', { cookie: cookie(HOUR) })).rejects.toMatchObject(full)
    made[0].data.cart = 'pen'
    await expect(made[0].save()).rejects.toMatchObject(full)
    await expect(made[0].regenerate()).rejects.toMatchObject(full)
    await store.destroy('unknown')
    expect(await redis.dbsize()).toBe(keys)

    expect(await sessions.destroy(made[0].id)).toBe(true)
    expect(await sessions.destroyAllOf(2)).toBe(1)
    expect(await sessions.destroyByHandle(3, handle)).toBe(true)
    await Object.assign(made[3], { data: { message: 'You have been logged out.' } }).save()
    for (const { id } of made) expect((await sessions.load(id))?.data.userId).toBeUndefined()
    expect(await sessions.destroyAllOf('ada')).toBe(1)
    for (const user of [1, 4]) expect(await sessions.destroyAllOf(user)).toBe(0)
    expect(await redis.keys('*:user:*')).toEqual([])
  })
}
