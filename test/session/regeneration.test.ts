import { describe, expect, test } from 'vitest'
import { resolveSessionsOptions } from '../../src/session/options.ts'
import { Sessions } from '../../src/session/sessions.ts'
import { warnings } from './clients.ts'
import { inMemory } from './memory-backend.ts'
import { fastifySession } from './relogins.ts'

const clientOn = (backend, options = {}) =>
  new Sessions(backend, undefined, resolveSessionsOptions({ namespace: 'shop', ...options }))

test.each([0, 1, 2, 3])(
  'a regeneration whose call %d loses its reply is completed by the next save',
  async (lost) => {
    const backend = inMemory()
    const observer = clientOn(backend)
    const { id } = await observer.create({ userId: 7, cart: 'pen' })
    let calls = -1
    const failing =
      (name) =>
      async (...values) => {
        const result = await backend[name](...values)
        if (calls++ === lost) throw new Error('connection reset')
        return result
      }
    const session = await clientOn({ ...backend, read: failing('read'), write: failing('write') }).load(id)
    session.data.isAdmin = true
    await expect(session.regenerate()).rejects.toMatchObject({ code: 'SESSION_STORE_UNAVAILABLE' })
    expect(await session.save()).toBe(true)
    expect(await observer.load(id)).toBeUndefined()
    expect((await observer.load(session.id)).data).toEqual({ userId: 7, cart: 'pen', isAdmin: true })
    expect(await observer.listOf(7)).toHaveLength(1)
  },
)

test.each([
  ['a rotation', { userId: 7 }, { userId: 7, at: 1 }, undefined, { userId: 7 }],
  ['a rotation without a user', { cart: 1 }, { cart: 1 }, undefined, { cart: 1 }],
  ['a login', { cart: 1 }, { cart: 1, userId: 7 }, { userId: 7 }, { cart: 1 }],
  ['a logout', { userId: 7 }, {}, {}, undefined],
])('%s that another regeneration has overtaken', async (_, loaded, changed, ofSecond, ofFirst) => {
  const sessions = clientOn(inMemory())
  const first = await sessions.create(loaded)
  const second = await sessions.load(first.id)
  expect(await first.regenerate()).toBe(true)
  second.data = changed
  expect([await second.regenerate(), second.isStored]).toEqual([!!ofSecond, !!ofSecond])
  expect([(await sessions.load(second.id))?.data, (await sessions.load(first.id))?.data]).toEqual([
    ofSecond,
    ofFirst,
  ])
})

test('a device that is regenerating counts once toward the limit', async () => {
  const backend = inMemory()
  const limited = clientOn(backend, { maxSessionsPerUser: 3 })
  const [oldest, { id }] = [await limited.create({ userId: 7 }), await limited.create({ userId: 7 })]
  const write = async (key, ifVersion, written) => {
    if (written.isFinal && written.formerUser) await limited.create({ userId: 7 })
    return backend.write(key, ifVersion, written)
  }
  await (await clientOn({ ...backend, write }).load(id)).regenerate()
  expect(await limited.load(oldest.id)).toBeDefined()
  expect(await limited.listOf(7)).toHaveLength(3)
})

test.each([
  ['session.destroy', (_, session) => session.destroy()],
  ['deleting the user', (_, session) => delete session.data.userId],
  ['replacing the user', (_, session) => Object.assign(session.data, { userId: 8 })],
  [
    'deleting the user after a discarded save',
    async (_, session) => {
      session.data.views = 1
      expect(await session.save()).toBe(false)
      session.data = {}
    },
  ],
])('%s ends the session that a parallel request has regenerated', async (_, logOut) => {
  const sessions = clientOn(inMemory())
  const [device, other] = [await sessions.create({ userId: 7 }), await sessions.create({ userId: 7 })]
  const variables = new Map()
  const req = { url: 'http://shop/', header: () => `sid=${device.id}` }
  await sessions.hono()({ req, set: (name, value) => variables.set(name, value), header() {} }, async () => {
    await device.regenerate()
    await device.regenerate()
    await logOut(sessions, variables.get('session'))
  })
  expect([await sessions.load(device.id), (await sessions.load(other.id)).id]).toEqual([undefined, other.id])
})

test('a regenerated session outlives a late save that keeps the user, and the destruction of its earlier ids', async () => {
  const sessions = clientOn(inMemory())
  const device = await sessions.create({ cart: 1 })
  const anonymousId = device.id
  device.data.userId = 7
  await device.regenerate()
  const slow = await sessions.load(device.id)
  await device.regenerate()
  slow.data.cart = 2
  expect([await slow.save(), await sessions.destroy(anonymousId)]).toEqual([false, false])
  expect(await sessions.destroy(slow.id)).toBe(false)
  await sessions.store().destroy(slow.id)
  expect((await sessions.load(device.id)).data).toEqual({ cart: 1, userId: 7 })
})

test('a revocation finds a device whose user is taken out between its listing and its read', async () => {
  warnings()
  const backend = inMemory()
  const device = await clientOn(backend).create()
  await Object.assign(device, { data: { userId: 7 } }).save()
  const keysOf = async (user) => {
    const keys = await backend.keysOf(user)
    await Object.assign(device, { data: {} }).save()
    return keys
  }
  await clientOn({ ...backend, keysOf }).destroyAllOf(7)
  expect(await Object.assign(device, { data: { userId: 7 } }).save()).toBe(false)
})

test('two requests that log out and in again, as after a double click, both succeed', async () => {
  const sessions = clientOn(inMemory())
  const device = await sessions.create({ userId: 7 })
  await device.regenerate()
  for (const click of [await sessions.load(device.id), await sessions.load(device.id)]) {
    await click.destroy()
    await Object.assign(click, { data: { userId: 7 } }).regenerate()
    expect((await sessions.load(click.id)).data).toEqual({ userId: 7 })
  }
})

test('a version of @fastify/session that hides its request is refused', async () => {
  warnings()
  const store = clientOn(inMemory()).store()
  await store.set('known', fastifySession({}))
  await expect(store.set('unknown', fastifySession({}, Symbol('renamed')))).rejects.toMatchObject({
    code: 'OPTION_INVALID',
    message: expect.stringContaining('hides its request'),
  })
  expect([await store.get('unknown'), await store.get('known')]).toEqual([null, expect.anything()])
})

/** Each way to regenerate the session of user 7 returns the new id. */
const REGENERATIONS = [
  [
    'session.regenerate',
    async (sessions, id) => {
      const session = await sessions.load(id)
      await session.regenerate()
      return session.id
    },
  ],
  [
    'store.regenerate',
    async (sessions, id) => {
      const store = sessions.store()
      store.generate = (request) => Object.assign(request, { sessionID: `${id}+`, session: { userId: 7 } })
      const request = { sessionID: id }
      await new Promise((resolve) => store.regenerate(request, resolve))
      await store.set(request.sessionID, request.session)
      return request.sessionID
    },
  ],
]

describe.each(REGENERATIONS)('%s', (_, regenerate) => {
  test('a parallel store.set that deletes the user ends the new session', async () => {
    const sessions = clientOn(inMemory())
    const { id } = await sessions.create({ userId: 7 })
    const logout = await sessions.store().get(id)
    const newId = await regenerate(sessions, id)
    delete logout.userId
    await sessions.store().set(id, logout)
    expect(await sessions.load(newId)).toBeUndefined()
  })

  test('a handle and except name the device after several regenerations', async () => {
    const sessions = clientOn(inMemory())
    const { id: firstId } = await sessions.create({ userId: 7 })
    const secondId = await regenerate(sessions, firstId)
    let id = secondId
    for (let step = 0; step < 20; step++) id = await regenerate(sessions, id)
    await sessions.create({ userId: 7 })
    const handle = sessions.handleOf(secondId)
    expect(await sessions.destroyAllOf(7, { except: firstId })).toBe(1)
    expect([await sessions.destroyByHandle(8, handle), (await sessions.load(id))?.id]).toEqual([false, id])
    expect([await sessions.destroyByHandle(7, handle), await sessions.load(id)]).toEqual([true, undefined])
  })
})
