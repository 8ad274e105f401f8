import { describe, expect, test } from 'vitest'
import { clientsOf, cookie, DAY, HOUR, MINUTE, plain, stopClock } from './clients.ts'
import { describeRevocation } from './revocation.ts'

/** The behaviour that every store must have. */
export function describeContract(target) {
  const two = async (options = {}) => {
    const connect = clientsOf(target(), options)
    return [await connect(), await connect()]
  }

  describe('saving', () => {
    test('another process reads any JSON value, and sees it destroyed', async () => {
      const [one, other] = await two()
      const data = {
        text: '购物车 😀 \0 \ud800 \' " \\ $1 ?,\n',
        '"a":1,\n': null,
        '': [{}],
        7: { deep: [1.5, true] },
      }
      const { id } = await one.create(data)
      expect((await other.load(id)).data).toEqual(data)
      expect([await other.destroy(id), await other.destroy(id)]).toEqual([true, false])
      expect(await one.load(id)).toBeUndefined()
    })

    test('a load sees the login, the change and the logout that its process is still writing', async () => {
      const store = (await clientsOf(target())()).store()
      const loadDuring = async (writing) => (await Promise.all([store.get('id'), writing]))[0]

      const session = await loadDuring(store.set('id', { userId: 'ada', cookie: cookie(HOUR) }))
      expect(session).toMatchObject({ userId: 'ada' })
      expect(await loadDuring(store.set('id', { ...session, cart: 1 }))).toMatchObject({ cart: 1 })
      expect(await loadDuring(store.destroy('id'))).toBeNull()
    })

    test('overlapping requests keep changes and deletions of different fields, and the later one wins the same field', async () => {
      const [one, other] = await two()
      const { id } = await one.create({ kept: 0, a: 0, b: 0, both: 0, cart: ['pen'] })
      const [first, second] = [await one.load(id), await other.load(id)]
      first.data.cart.push('ink')
      first.data.both = 1
      delete first.data.a
      Object.assign(second.data, { b: undefined, both: 2, added: 2 })
      expect([await first.save(), await second.save()]).toEqual([true, true])
      // A second save of either copy must not undo what it has never seen.
      first.data.again = 1
      second.data.added = 3
      expect([await second.save(), await first.save()]).toEqual([true, true])
      expect((await one.load(id)).data).toEqual({
        kept: 0,
        both: 2,
        cart: ['pen', 'ink'],
        added: 3,
        again: 1,
      })
    })

    test('forty simultaneous requests in two processes lose nothing', async () => {
      const clients = await two()
      const { id } = await clients[0].create()
      const copies = await Promise.all(Array.from({ length: 40 }, (_, at) => clients[at % 2].load(id)))
      for (const [at, copy] of copies.entries()) copy.data[`field${at}`] = at
      await Promise.all(copies.map((copy) => copy.save()))
      expect(Object.keys((await clients[1].load(id)).data)).toHaveLength(40)
    })

    test('a slow request does not bring a session back, even after the tombstone has lapsed', async () => {
      const advance = stopClock()
      const [one, other] = await two()
      const { id } = await one.create({ userId: 7 })
      const [slow, slower] = [await one.load(id), await one.store().get(id)]
      await other.destroy(id)
      slow.data.seen = true
      expect([await slow.save(), slow.isStored]).toEqual([false, false])
      await one.store().set(id, { userId: 7 })
      advance(2 * HOUR)
      await one.store().set(id, { ...slower, seen: true })
      expect([await other.load(id), await other.listOf(7)]).toEqual([undefined, []])
      expect(one.status.discardedSaves).toBe(3)
    })

    test('namespaces share neither sessions nor users', async () => {
      const [shop, blog] = [await clientsOf(target())(), await clientsOf(target())()]
      const { id } = await shop.create({ userId: 7 })
      expect([await blog.load(id), await blog.destroyAllOf(7)]).toEqual([undefined, 0])
      expect(await shop.listOf(7)).toHaveLength(1)
    })
  })

  describe('timeouts', () => {
    test('activity restarts the idle timeout, but not the absolute one', async () => {
      const advance = stopClock()
      const [one, other] = await two({ idleTimeoutMs: 30 * MINUTE, absoluteTimeoutMs: HOUR })
      const [active, idle] = [await one.create({ userId: 7 }), await one.create({ userId: 7 })]
      advance(30 * MINUTE - 1)
      expect(await other.load(active.id)).toBeDefined()
      advance(1)
      expect(await other.load(idle.id)).toBeUndefined()
      idle.data.late = true
      expect(await idle.save()).toBe(false)
      // This copy's own record has expired, but the other process has extended the session.
      active.data.late = true
      expect(await active.save()).toBe(true)
      advance(29 * MINUTE)
      expect(await other.load(active.id)).toBeDefined()
      advance(MINUTE)
      expect([await other.load(active.id), await other.listOf(7)]).toEqual([undefined, []])
    })

    test('a cookie with the latest date is stored', async () => {
      const [one, other] = await two()
      const expires = new Date(8.64e15)
      await one.store().set('id', { cookie: { path: '/', originalMaxAge: null, expires }, userId: 7 })
      expect(await other.store().get('id')).toMatchObject({ cookie: { expires: expires.toISOString() } })
      expect(await other.destroyAllOf(7)).toBe(1)
    })

    test('requests that change nothing write once per touch interval', async () => {
      const advance = stopClock()
      const [one, other] = await two()
      const store = other.store()
      await one.store().set('id', { cookie: cookie(HOUR), userId: 7 })
      for (let request = 0; request < 12; request++) {
        advance(10_000)
        const session = Object.assign(await store.get('id'), { cookie: cookie(HOUR) })
        await (request % 2 ? store.set('id', session) : store.touch('id', session))
      }
      expect(other.status.writes).toBe(2)
      expect(plain(await store.get('id'))).toEqual(plain({ cookie: cookie(HOUR), userId: 7 }))
    })
  })

  describe('users', () => {
    test('regeneration keeps the data, also that of a concurrent request, under a new id only', async () => {
      const [one, other] = await two()
      const session = await one.create({ cart: ['pen'] })
      const [{ id }, concurrent] = [session, await other.load(session.id)]
      concurrent.data.theme = 'dark'
      await concurrent.save()
      session.data.userId = 7
      await session.regenerate()
      expect(await other.load(id)).toBeUndefined()
      expect((await other.load(session.id)).data).toEqual({ cart: ['pen'], theme: 'dark', userId: 7 })
    })

    test('regeneration after a logout does not carry the user over', async () => {
      const [one, other] = await two()
      const slow = await one.create({ userId: 7 })
      await other.destroyAllOf(7)
      slow.data.note = 'mine'
      await slow.regenerate()
      expect([slow.data, await other.listOf(7)]).toEqual([{ note: 'mine' }, []])
    })

    test('a request can log out and in again as the same user', async () => {
      const [one, other] = await two()
      const session = await one.create({ userId: 7, cart: ['pen'] })
      await session.destroy()
      session.data.userId = 7
      await session.regenerate()
      expect((await other.load(session.id)).data).toEqual({ userId: 7 })
    })

    test('sessions are listed by user, and destroyed one by one, all but one, or all', async () => {
      const advance = stopClock()
      const [one, other] = await two()
      const made = []
      for (const data of [
        { userId: 7 },
        { passport: { user: '7' } },
        { user: { id: 7 } },
        { passport: 7 },
        { userId: 8 },
      ]) {
        made.push(await one.create(data))
        advance(1)
      }
      const handles = async (user) => (await other.listOf(user)).map(({ handle }) => handle)
      const [a, b, c, d, eights] = made.map(({ id }) => one.handleOf(id))
      expect(await handles(7n)).toEqual([d, c, b, a])
      expect([await other.destroyByHandle(7, eights), await other.destroyByHandle(7, b)]).toEqual([
        false,
        true,
      ])
      made[3].data.userId = 8
      await made[3].save()
      expect([await handles(7), await handles(8)]).toEqual([
        [c, a],
        [d, eights],
      ])
      expect(await other.destroyAllOf('7', { except: made[0].id })).toBe(1)
      expect(await other.destroyAllOf(8)).toBe(2)
      expect([await handles(7), await handles(8)]).toEqual([[a], []])
    })

    test('a session stays listed for as long as it is active', async () => {
      const advance = stopClock()
      const [one, other] = await two()
      const { id } = await one.create({ userId: 7 })
      for (let day = 0; day < 4; day++) {
        advance(DAY - 1)
        await one.load(id)
      }
      expect(await other.listOf(7)).toMatchObject([{ lastSeenAt: new Date(Date.now()), data: { userId: 7 } }])
    })

    test('a login beyond the limit ends the oldest session, even if the clock went back', async () => {
      const advance = stopClock()
      const clients = await two({ maxSessionsPerUser: 2 })
      for (let login = 0; login < 4; login++) {
        await clients[login % 2].create({ userId: 7, login })
        advance(-MINUTE)
      }
      expect((await clients[0].listOf(7)).map(({ data }) => data.login)).toEqual([3, 2])
    })

    test('simultaneous logins leave exactly the limit', async () => {
      const clients = await two({ maxSessionsPerUser: 3 })
      await Promise.all(Array.from({ length: 8 }, (_, at) => clients[at % 2].create({ userId: 7 })))
      expect(await clients[0].listOf(7)).toHaveLength(3)
    })
  })

  describeRevocation(target)

  describe('bad input', () => {
    test('a forged id finds nothing, and is never stored', async () => {
      const [sessions] = await two()
      const { id } = await sessions.create({ userId: 7 })
      for (const forged of [
        `${id}x`,
        sessions.handleOf(id),
        "' or 1=1",
        '*',
        '',
        'x'.repeat(1e6),
        null,
        7,
        {},
      ]) {
        expect([await sessions.load(forged), await sessions.store().get(forged)]).toEqual([undefined, null])
        expect((await sessions.open(forged)).id).not.toBe(forged)
      }
    })

    test('a session of maxBytes is stored, and a larger one leaves it unharmed', async () => {
      const [one, other] = await two()
      // Quotes double in JSON, and again where a store wraps the record in JSON.
      const text = `购${'"'.repeat((512 * 1024 - 14) / 2)}`
      const session = await one.create({ text })
      session.data.text += 'x'
      const error = { code: 'SESSION_TOO_LARGE', message: expect.stringContaining('524289 bytes') }
      await expect(session.save()).rejects.toMatchObject(error)
      await expect(session.regenerate()).rejects.toMatchObject(error)
      expect((await other.load(session.id)).data.text === text).toBe(true)
    })
  })
}
