import { describe, expect, test, vi } from 'vitest'
import { serializeFields } from '../../src/session/core/index.ts'
import { resolveSessionsOptions } from '../../src/session/options.ts'
import { Sessions } from '../../src/session/sessions.ts'
import { HOUR, stopClock, warnings } from './clients.ts'
import { inMemory } from './memory-backend.ts'

const clientOn = (backend, options = {}) =>
  new Sessions(backend, undefined, resolveSessionsOptions({ namespace: 'shop', ...options }))

test.each([
  ['save', false],
  ['save', true],
  ['regenerate', false],
  ['regenerate', true],
])(
  'a slow %s does not bring back a user that was deleted (after a merged save: %s)',
  async (method, hasSaved) => {
    const sessions = clientOn(inMemory())
    const logout = await sessions.create({ user: { id: 7, token: 1 } })
    const slow = await sessions.load(logout.id)
    delete logout.data.user
    await logout.save()
    slow.data.seen = true
    if (hasSaved) expect(await slow.save()).toBe(true)
    slow.data.user.token++
    await slow[method]()
    expect((await sessions.load(slow.id)).data).not.toHaveProperty('user')
    expect(await sessions.listOf(7)).toEqual([])
  },
)

test('an object that was saved before saves an assignment of the value that it had, and no other field', async () => {
  const sessions = clientOn(inMemory())
  const socket = await sessions.create({ room: 'lobby', theme: 'light' })
  const request = await sessions.load(socket.id)
  request.data = { room: 'game', theme: 'dark' }
  await request.save()
  socket.data.room = 'lobby'
  await socket.save()
  expect((await sessions.load(socket.id)).data).toEqual({ room: 'lobby', theme: 'dark' })
  expect(structuredClone(socket.data)).toStrictEqual({ room: 'lobby', theme: 'light' })
})

test('an ordinary load reads once, and its save writes once', async () => {
  const backend = inMemory()
  const sessions = clientOn(backend)
  const { id } = await sessions.create({ userId: 7 })
  const calls = ['read', 'write', 'keysOf'].map((name) => vi.spyOn(backend, name))
  const session = await sessions.load(id)
  session.data.views = 1
  await session.save()
  await session.save()
  expect(calls.map(({ mock }) => mock.calls.length)).toEqual([1, 1, 0])
})

const byAccount = { userOf: (data) => data.account }
const byEmail = { userOf: (data) => data.email }

describe.each([
  ['is set', {}, byAccount, { account: 'ada' }],
  ['is changed', byEmail, byAccount, { account: 'ada', email: 'ada@example.com' }],
  ['is removed', byAccount, {}, { userId: 'ada' }],
])('after userOf %s', (_, before, after, data) => {
  test('destroyAllOf ends the earlier sessions, used or not', async () => {
    stopClock()
    const backend = inMemory()
    const [earlier, sessions] = [clientOn(backend, before), clientOn(backend, after)]
    const [used, unused] = [await earlier.create(data), await earlier.create(data)]
    await sessions.load(used.id)
    expect(await sessions.destroyAllOf('ada')).toBe(1)
    expect([await sessions.load(used.id), await sessions.load(unused.id)]).toEqual([undefined, undefined])
  })

  test('an earlier session counts toward the limit', async () => {
    const advance = stopClock()
    const backend = inMemory()
    const sessions = clientOn(backend, { ...after, maxSessionsPerUser: 1 })
    const old = await clientOn(backend, before).create(data)
    advance(1)
    const latest = await sessions.create(data)
    expect([await sessions.load(old.id), (await sessions.load(latest.id)).data]).toEqual([undefined, data])
  })
})

const withOldRedis = (backend, read, options = {}) =>
  new Sessions(
    backend,
    { read, delete: async () => {} },
    resolveSessionsOptions({ namespace: 'shop', ...options }),
  )

describe.each([
  ['returns no id', (data) => data.account],
  ['throws', (data) => data.account?.toLowerCase()],
])('a stored session on which userOf %s', (_, userOf) => {
  const data = { account: { id: 7 } }

  test('loads with a warning, and can be repaired or destroyed', async () => {
    const messages = warnings()
    const backend = inMemory()
    const [earlier, sessions] = [clientOn(backend), clientOn(backend, { userOf })]
    const [repaired, ended] = [await earlier.create(data), await earlier.create(data)]
    const session = await sessions.load(repaired.id)
    expect([session.data, await session.save()]).toEqual([data, true])
    repaired.data.views = 1
    await repaired.save()
    session.data.account = 'ada'
    expect([await session.save(), (await sessions.listOf('ada')).length]).toEqual([true, 1])
    await (await sessions.load(ended.id)).destroy()
    expect(await earlier.load(ended.id)).toBeUndefined()
    expect(messages).toEqual([expect.stringContaining('userOf failed')])
  })

  test('is taken over from connect-redis', async () => {
    warnings()
    const parse = async () => ({ fields: serializeFields(data), cookieExpiresAtMs: undefined })
    const sessions = withOldRedis(inMemory(), async () => ({ retainMs: 60_000, parse }), { userOf })
    expect((await sessions.load('old')).data).toEqual(data)
  })
})

test('destroyAllOf keeps a later generation and ends the other sessions while the old Redis is down', async () => {
  const messages = warnings()
  const sessions = withOldRedis(inMemory(), () => Promise.reject(new Error('connection refused')))
  const store = sessions.store()
  await store.set('kept', { userId: 7 })
  await store.compareAndSet('kept', 'kept', { userId: 7, __fastifySessionMetadata: { generation: 'second' } })
  await sessions.create({ userId: 7 })
  expect(await sessions.destroyAllOf(7, { except: 'second' })).toBe(1)
  expect((await sessions.listOf(7)).map(({ handle }) => handle)).toEqual([sessions.handleOf('second')])
  expect(messages).toEqual([expect.stringContaining('`except`')])
})

describe('a user with OpenID claims', () => {
  test.each([{ user: { sub: 'ada' } }, { passport: { user: { sub: 'ada' } } }, { passport: { sub: 'ada' } }])(
    'in %j is listed and logged out',
    async (data) => {
      const sessions = clientOn(inMemory())
      const { id } = await sessions.create(data)
      expect(await sessions.listOf('ada')).toMatchObject([{ data }])
      expect([await sessions.destroyAllOf('ada'), await sessions.load(id)]).toEqual([1, undefined])
    },
  )

  test('keeps the id that another field has', async () => {
    const sessions = clientOn(inMemory())
    await sessions.create({ passport: { user: { sub: 'ada' } }, user: { id: 7 } })
    expect([(await sessions.listOf(7)).length, await sessions.listOf('ada')]).toEqual([1, []])
  })

  test('stays logged in if no index lists the session yet, unless revoked', async () => {
    const backend = inMemory()
    const [earlier, sessions] = [clientOn(backend, { userOf: () => undefined }), clientOn(backend)]
    const [ada, bob] = [
      await earlier.create({ user: { sub: 'ada' } }),
      await earlier.create({ user: { sub: 'bob' } }),
    ]
    await sessions.destroyAllOf('bob')
    expect([(await sessions.load(ada.id)).data, await sessions.load(bob.id)]).toEqual([ada.data, undefined])
    expect(await sessions.listOf('ada')).toHaveLength(1)
  })
})

describe('a user object without an id', () => {
  const UNKNOWN = {
    code: 'SESSION_USER_UNKNOWN',
    message: expect.stringContaining('userOf: (data) => data.userId'),
  }
  const ada = { user: { username: 'ada' } }

  test.each([ada, { passport: ada }, { passport: { name: 'ada' } }, { userId: { value: 'ada' } }])(
    'in %j fails listOf and destroyAllOf in every process, after their work',
    async (data) => {
      const backend = inMemory()
      const [sessions, other] = [clientOn(backend), clientOn(backend)]
      const [unlisted, listed] = [await sessions.create(data), await sessions.create({ userId: 'ada' })]

      await expect(other.listOf('ada')).rejects.toMatchObject(UNKNOWN)
      await expect(other.destroyAllOf('ada')).rejects.toMatchObject({ ...UNKNOWN, outcome: 'executed' })
      expect([await other.load(listed.id), (await other.load(unlisted.id)).data]).toEqual([undefined, data])
      expect(await clientOn(backend, { namespace: 'other' }).listOf('ada')).toEqual([])
    },
  )

  test('is logged out by that call once userOf is set', async () => {
    const backend = inMemory()
    const { id } = await clientOn(backend).create(ada)
    await expect(clientOn(backend).destroyAllOf('ada')).rejects.toMatchObject(UNKNOWN)

    const sessions = clientOn(backend, { userOf: (data) => data.user?.username })
    expect([await sessions.load(id), await sessions.listOf('ada')]).toEqual([undefined, []])
  })

  test('is noticed by a process that only loads the session', async () => {
    const backend = inMemory()
    const { id } = await clientOn(backend, { userOf: () => undefined }).create(ada)
    await clientOn(backend).load(id)
    await expect(clientOn(backend).listOf('ada')).rejects.toMatchObject(UNKNOWN)
  })

  test('fails those calls for as long as such a session can live, at one write an hour', async () => {
    const advance = stopClock()
    const backend = inMemory()
    const sessions = clientOn(backend, { idleTimeoutMs: 3 * HOUR })
    const [{ id }] = await Promise.all([1, 2, 3].map(() => sessions.create(ada)))
    expect(sessions.status.writes).toBe(4)

    advance(2 * HOUR)
    await sessions.load(id)
    advance(3 * HOUR - 1)
    await expect(clientOn(backend).listOf('ada')).rejects.toMatchObject(UNKNOWN)
    advance(HOUR + 1)
    expect(await sessions.listOf('ada')).toEqual([])
  })

  test.each([
    { cart: [1] },
    { user: null },
    { user: {} },
    { passport: {} },
    { passport: { user: null } },
    { userId: 7, user: { name: 'Ada' } },
  ])('is not seen in %j', async (data) => {
    const sessions = clientOn(inMemory())
    await sessions.create(data)
    expect([await sessions.destroyAllOf(8), await sessions.listOf(8)]).toEqual([0, []])
  })
})
