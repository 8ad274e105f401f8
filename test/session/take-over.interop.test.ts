import { randomUUID } from 'node:crypto'
import { beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import { sharedPostgres, sharedRedis } from '../interop/shared-engines.ts'
import { thirdPartyPackage } from '../interop/third-party.ts'
import { clientsOf, cookie, DAY, HOUR, stopClock, warnings } from './clients.ts'
import { behindProxy } from './outage.ts'
import { browser, startExpress, startFastify } from './web-apps.ts'

let postgres = ''
beforeAll(async () => {
  postgres = (await sharedPostgres()).url
})

/** connect-redis on a database of its own. */
async function legacyStore(options = {}) {
  const { url } = await sharedRedis()
  const client = await (await thirdPartyPackage('redis')).createClient({ url }).connect()
  onTestFinished(() => client.destroy())
  const { RedisStore } = await thirdPartyPackage('connect-redis')
  return { url, client, old: new RedisStore({ client, ...options }) }
}

describe.each([
  ['express', startExpress, 'the same Redis'],
  ['Fastify', startFastify, 'PostgreSQL'],
])('%s', (_, start, where) => {
  test(`a user stays logged in through a rolling migration to ${where}, until the logout`, async () => {
    const { url, client, old } = await legacyStore()
    const sessions = await (where === 'PostgreSQL'
      ? clientsOf(postgres)({ takeOver: { from: url } })
      : clientsOf(url)({ takeOver: {} }))
    const options = { cookie: { maxAge: HOUR } }
    const [before, after] = [await start(old, options), await start(sessions.store(), options)]
    const user = browser()
    await user.get(before, '/?cart=pen')
    await user.get(before, '/login')
    const { cookie } = user
    await Promise.all([user.get(after, '/?a=1'), user.get(after, '/?b=2')])
    expect(await user.get(after)).toMatchObject({ user: 'ada', cart: 'pen', a: '1', b: '2' })
    expect([sessions.status.takenOver, (await sessions.listOf('ada')).length]).toEqual([1, 1])

    // An instance that has not been upgraded still serves the user, and writes its key again after the logout.
    const finish = await before.hold(() => browser(cookie).get(before, '/?hold&late=1'))
    await user.get(after, '/logout')
    expect(await client.keys('sess:*')).toEqual([])
    expect(await finish()).toMatchObject({ user: 'ada' })
    expect(await client.keys('sess:*')).toHaveLength(1)
    expect((await browser(cookie).get(after)).user).toBeUndefined()
  })
})

test.each([
  ['was destroyed before its first use', false, (sessions) => sessions.destroy('id')],
  ['was logged out everywhere before its first use', false, (sessions) => sessions.destroyAllOf(7)],
  ['was logged out everywhere', true, (sessions) => sessions.destroyAllOf(7)],
  ['was displaced by a later login', true, (sessions) => sessions.create({ userId: 7 })],
  ['has been idle', true, () => {}],
])('a session that %s is not taken over again', async (title, isUsed, end) => {
  const advance = stopClock()
  const { url, client, old } = await legacyStore()
  const write = () => old.set('id', { cookie: cookie(30 * DAY), userId: 7 })
  await write()
  const sessions = await clientsOf(url)({ takeOver: {}, idleTimeoutMs: DAY, maxSessionsPerUser: 1 })
  if (isUsed) expect(await sessions.load('id')).toBeDefined()
  await end(sessions)
  await write()
  advance(title.includes('idle') ? DAY : 2 * HOUR)
  expect(await sessions.load('id')).toBeUndefined()
  const ttlMs = await client.pTTL(`fenbu:session:1:${sessions.handleOf('id')}`)
  expect(ttlMs, 'the record outlasts the key of connect-redis').toBeGreaterThan(await client.pTTL('sess:id'))
})

test("a session of connect-redis does not displace the user's latest login", async () => {
  const { url, old } = await legacyStore()
  await old.set('id', { userId: 7 })
  const advance = stopClock()
  const sessions = await clientsOf(url)({ takeOver: {}, maxSessionsPerUser: 1 })
  const { id } = await sessions.create({ userId: 7 })
  advance(1)
  expect([await sessions.load('id'), (await sessions.load(id)).data]).toEqual([undefined, { userId: 7 }])
})

test('while the old Redis is down, sessions are regenerated and destroyed for good, with a warning', async () => {
  const [advance, warned] = [stopClock(), warnings()]
  const { url, client, old } = await legacyStore()
  await old.set('id', { userId: 7 })
  const proxy = await behindProxy(url)
  const connect = clientsOf(url)
  const [sessions, other] = [
    await connect({ takeOver: { from: `${proxy.url}` } }),
    await connect({ takeOver: {} }),
  ]
  const session = await sessions.create({ userId: 7 })
  await proxy.stop()
  await session.regenerate()
  await session.destroy()
  await sessions.destroy('id')
  advance(2 * HOUR)
  expect([await other.load(session.id), await other.load('id')]).toEqual([undefined, undefined])
  expect(await client.pTTL(`fenbu:session:1:${sessions.handleOf('id')}`)).toBeGreaterThan(
    await client.pTTL('sess:id'),
  )
  expect(warned).toEqual([expect.stringContaining('could not be deleted from connect-redis')])
})

test('the prefix and the serializer of connect-redis are options, and an unreadable key is an error', async () => {
  const serializer = {
    stringify: (session) => btoa(JSON.stringify(session)),
    parse: async (text) => JSON.parse(atob(text)),
  }
  const { url, old } = await legacyStore({ prefix: 'shop:', serializer, disableTTL: true })
  await old.set('id', { userId: 7 })
  const connect = clientsOf(url)
  expect(await (await connect({ takeOver: {} })).load('id')).toBeUndefined()
  const unreadable = (await connect({ takeOver: { prefix: 'shop:' } })).load('id')
  await expect(unreadable).rejects.toMatchObject({ code: 'SESSION_RECORD_INVALID' })
  const sessions = await connect({ takeOver: { prefix: 'shop:', parse: serializer.parse } })
  expect((await sessions.load('id')).data).toEqual({ userId: 7 })
})

test.each([
  ['express-session has touched', {}, {}, true],
  ['has no TTL', { disableTTL: true }, {}, true],
  ['@fastify/session would refuse', { disableTTL: true }, { domain: null }, false],
])('a session with a past date that %s', async (_, options, attributes, isLive) => {
  const advance = stopClock()
  const { url, old } = await legacyStore(options)
  await old.set('id', { cookie: { ...cookie(HOUR), ...attributes }, userId: 7 })
  advance(5 * HOUR)
  await old.touch('id', { cookie: cookie(HOUR) })
  const store = (await clientsOf(url)({ takeOver: {} })).store()
  expect((await store.get('id')) !== null).toBe(isLive)
  advance(HOUR)
  expect(await store.get('id')).toBeNull()
})

test.each([
  ['?namespace=shop', 'sess:'],
  ['?namespace=shop', 'shop:sess:'],
  ['?keyPrefix=shop:&family=4', 'sess:'],
  ['?keyPrefix=shop:&family=4', 'shop:sess:'],
])(
  'with %s in the URL, keys with the prefix %s are taken over, and deleted at the logout',
  async (query, prefix) => {
    const { url, client, old } = await legacyStore({ prefix })
    for (const takeOver of [{}, { from: url + query }]) {
      await old.set('id', { userId: 7 })
      const sessions = await clientsOf(url + query)({ takeOver })
      expect((await sessions.load('id'))?.data).toEqual({ userId: 7 })
      await sessions.destroy('id')
      expect(await client.keys('*sess:id')).toEqual([])
    }
  },
)

test('a client without takeOver also revokes the sessions that have not been taken over', async () => {
  const { url, old } = await legacyStore()
  await old.set('id', { userId: 7 })
  const connect = clientsOf(url)
  await (await connect()).destroyAllOf(7)
  expect(await (await connect({ takeOver: {} })).load('id')).toBeUndefined()
})

test("a user whom an ACL confines to the URL's namespace takes over the keys in it, with a warning", async () => {
  const warned = warnings()
  const { url, client, old } = await legacyStore({ prefix: 'shop:sess:' })
  await old.set('id', { userId: 7 })
  const user = randomUUID()
  await client.aclSetUser(user, ['on', '>secret', '~shop:*', '+@all'])
  const confined = `${url.replace('//', `//${user}:secret@`)}?namespace=shop`
  const sessions = await clientsOf(confined)({ takeOver: {} })
  expect((await sessions.load('id')).data).toEqual({ userId: 7 })
  expect(warned).toEqual([expect.stringContaining('"sess:*"')])
})
