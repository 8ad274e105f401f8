import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { serializeFields } from '../../src/session/core/index.ts'
import { resolveSessionsOptions } from '../../src/session/options.ts'
import { Sessions } from '../../src/session/sessions.ts'
import { stopClock, warnings } from './clients.ts'
import { inMemory } from './memory-backend.ts'

const clientOn = (backend, options = {}) => new Sessions(backend, undefined, resolveSessionsOptions(options))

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
  new Sessions(backend, { read, delete: async () => {} }, resolveSessionsOptions(options))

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

describe('a user object without an id', () => {
  test.each([
    ['user', { user: { username: 'ada' } }],
    ['passport.user', { passport: { user: { sub: 'ada' } } }],
    ['passport', { passport: { sub: 'ada' } }],
    ['userId', { userId: { value: 'ada' } }],
  ])('in the field %s causes one warning that names userOf', async (field, data) => {
    const messages = warnings()
    const sessions = clientOn(inMemory())
    await sessions.create(data)
    await sessions.create(data)
    expect(messages).toEqual([expect.stringMatching(`field ${field} has no id.*destroyAllOf.*option userOf`)])
    expect(messages[0]).not.toContain('ada')
  })

  test('is reported again by a later destroyAllOf, and not by a later login', async () => {
    const messages = warnings()
    const sessions = clientOn(inMemory())
    await sessions.create({ user: { username: 'ada' } })
    const now = vi.spyOn(performance, 'now').mockReturnValue(performance.now() + 120_000)
    onTestFinished(() => now.mockRestore())

    await sessions.create({ user: { username: 'bob' } })
    expect(messages).toHaveLength(1)
    expect(await sessions.destroyAllOf('ada')).toBe(0)
    expect(messages).toHaveLength(2)
  })

  test('is reported by a process that only loads the session', async () => {
    const messages = warnings()
    const backend = inMemory()
    const { id } = await clientOn(backend, { userOf: () => undefined }).create({ user: { username: 'ada' } })
    expect(messages).toEqual([])
    await clientOn(backend).load(id)
    expect(messages).toHaveLength(1)
  })

  test.each([
    { cart: [1] },
    { user: null },
    { user: {} },
    { passport: {} },
    { passport: { user: null } },
    { userId: 7, user: { name: 'Ada' } },
  ])('is not reported for %j', async (data) => {
    const messages = warnings()
    const sessions = clientOn(inMemory())
    await sessions.create(data)
    await sessions.destroyAllOf(7)
    expect(messages).toEqual([])
  })
})
