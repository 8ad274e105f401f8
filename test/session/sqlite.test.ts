import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setImmediate } from 'node:timers/promises'
import { afterAll, describe, expect, onTestFinished, test, vi } from 'vitest'
import { connect as connectApp } from '../../src/index.ts'
import { connect } from '../../src/session/index.ts'
import { sqliteOf } from '../../src/sql/connection/sqlite/index.ts'
import { clientsOf, cookie, DAY, HOUR, MINUTE, plain, stopClock, warnings } from './clients.ts'
import { describeContract } from './contract.ts'
import { describeInterleavings } from './interleavings.ts'
import { describeSql } from './sql-contract.ts'

const folder = mkdtempSync(join(tmpdir(), 'fenbu-session-'))
const url = `sqlite:${folder}/sessions.db`
afterAll(() => rmSync(folder, { recursive: true }))

async function connection(to = url) {
  const opened = (await sqliteOf(to)).connect()
  onTestFinished(() => opened.close())
  return opened
}
const open = (options = {}) => clientsOf(url)(options)

describe('on SQLite', () => {
  describeContract(() => url)
  describeInterleavings(() => url)
  describeSql(
    () => url,
    async (text) => (await connection()).query(text).rows,
  )

  test('a file that another process keeps locked fails the save, and works again afterwards', async () => {
    const session = await (await open({ timeoutMs: 20 })).create({ a: 1 })
    const other = await connection()
    other.exec('begin exclusive')
    session.data.a = 2
    await expect(session.save()).rejects.toMatchObject({ code: 'SESSION_STORE_UNAVAILABLE' })
    other.exec('commit')
    expect(await session.save()).toBe(true)
  })

  test('format 1 opens', async () => {
    const to = `sqlite:${folder}/format-1.db`
    ;(await connection(to)).exec(readFileSync(`${import.meta.dirname}/fixtures/format-1.sql`, 'utf8'))
    await using sessions = await connect(to, { namespace: 'default' })
    const cart = { cookie: { path: '/', expires: '2100-01-01T00:00:00.000Z' }, userId: 7, cart: ['键盘'] }
    expect(await sessions.listOf(7)).toHaveLength(1)
    expect(plain(await sessions.store().get('live'))).toEqual(cart)
    await sessions.store().set('destroyed', cart)
    expect(await sessions.load('destroyed')).toBeUndefined()
  })

  test.each(['regenerated', 'device'])(
    'format 1 opens, and an earlier handle names its device: %s',
    async (name) => {
      const to = `sqlite:${folder}/format-1-${name}.db`
      ;(await connection(to)).exec(
        readFileSync(`${import.meta.dirname}/fixtures/format-1-${name}.sql`, 'utf8'),
      )
      await using sessions = await connect(to, { namespace: 'default' })
      expect(await sessions.destroyByHandle(7, sessions.handleOf('destroyed'))).toBe(true)
      expect(await sessions.load('live')).toBeUndefined()
    },
  )

  test('a session of @fastify/passport that was stored without a user is indexed when it is used, unless revoked', async () => {
    const connectClient = clientsOf(url)
    const [earlier, sessions] = [await connectClient({ userOf: () => undefined }), await connectClient()]
    const [used, unused] = [await earlier.create({ passport: 7 }), await earlier.create({ passport: 7 })]
    await sessions.load(used.id)
    expect(await sessions.listOf(7)).toMatchObject([{ handle: sessions.handleOf(used.id) }])
    await sessions.destroyAllOf(7)
    for (const id of [used.id, unused.id])
      expect([await sessions.load(id), await earlier.load(id)]).toEqual([undefined, undefined])
  })

  test('a store that refuses writes still serves requests that change nothing, and warns once', async () => {
    const [advance, warned] = [stopClock(), warnings()]
    const to = `sqlite:${folder}/read-only.db`
    const store = (await clientsOf(to)({ idleTimeoutMs: HOUR })).store()
    await store.set('id', { cookie: cookie(HOUR), userId: 7 })
    await store.set('browser', { userId: 7 })
    ;(await connection(to)).exec(
      "create trigger refuse before update on fenbu_session begin select raise(abort, 'read-only'); end",
    )
    advance(10 * MINUTE)
    expect(await store.get('browser')).toMatchObject({ userId: 7 })
    const session = Object.assign(await store.get('id'), { cookie: cookie(HOUR) })
    await store.touch('id', session)
    expect(warned).toEqual([expect.stringMatching(/could not be extended.*read-only/)])
    await expect(store.set('id', { ...session, a: 1 })).rejects.toMatchObject({
      code: 'SESSION_STORE_UNAVAILABLE',
    })
  })

  test.each([
    ['a later format', '[2]\n{}', /format 2.*upgrade/],
    ['a damaged header', 'nonsense', /header.*damaged/],
    ['damaged data', '[1,0,4e12,4e12,0,null]\n{"a":}', /data.*damaged/],
  ])('%s is an error, and can be destroyed', async (_, record, message) => {
    const sessions = await open()
    const { id } = await sessions.create()
    ;(await connection()).query('update fenbu_session set record = $1 where id = $2', [
      record,
      sessions.handleOf(id),
    ])
    const error = { code: 'SESSION_RECORD_INVALID', message: expect.stringMatching(message) }
    await expect(sessions.load(id)).rejects.toMatchObject(error)
    await sessions.destroy(id)
    expect(await sessions.load(id)).toBeUndefined()
  })

  test('an unreadable record does not prevent listing a user, and ends with the other sessions', async () => {
    const sessions = await open()
    const [damaged, whole] = [
      await sessions.create({ userId: 'mei' }),
      await sessions.create({ userId: 'mei' }),
    ]
    ;(await connection()).query("update fenbu_session set record = '[2]' where id = $1", [
      sessions.handleOf(damaged.id),
    ])
    expect(await sessions.listOf('mei')).toMatchObject([{ handle: sessions.handleOf(whole.id) }])
    await sessions.destroyAllOf('mei')
    expect([await sessions.load(damaged.id), await sessions.load(whole.id)]).toEqual([undefined, undefined])
  })
})

describe('values', () => {
  const circular = {}
  circular.self = circular

  test.each([
    ['a bigint', { value: 1n }],
    ['a cycle', { value: circular }],
    ['a Map', { value: { nested: new Map([[1, 2]]) } }],
    ['a promise', { value: Promise.resolve() }],
    ['a function', { value() {} }],
    ['the name __proto__', JSON.parse('{"__proto__":{"admin":true}}')],
  ])('%s is refused, and the stored session is unharmed', async (_, bad) => {
    const sessions = await open()
    const session = await sessions.create({ a: 1 })
    session.data = { a: 2, ...bad }
    const error = { code: 'SESSION_VALUE_INVALID', message: expect.stringContaining(`"${Object.keys(bad)}"`) }
    await expect(session.save()).rejects.toMatchObject(error)
    await expect(sessions.store().set(session.id, session.data)).rejects.toMatchObject(error)
    expect((await sessions.load(session.id)).data).toEqual({ a: 1 })
  })

  test('two changes that fit alone but not together: the second is refused', async () => {
    const sessions = await open({ maxBytes: 100 })
    const first = await sessions.create()
    const second = await sessions.load(first.id)
    first.data.a = 'a'.repeat(60)
    second.data.b = 'b'.repeat(60)
    await first.save()
    await expect(second.save()).rejects.toMatchObject({ code: 'SESSION_TOO_LARGE' })
    expect((await sessions.load(first.id)).data).toEqual(first.data)
  })

  test('userOf chooses the user, and a result that is no id is refused', async () => {
    const sessions = await open({ userOf: (data) => data.account })
    await sessions.create({ account: 'ada', userId: 7 })
    expect([(await sessions.listOf('ada')).length, await sessions.listOf(7)]).toEqual([1, []])
    await expect(sessions.create({ account: {} })).rejects.toMatchObject({ code: 'OPTION_INVALID' })
  })
})

describe('the store of a framework', () => {
  test('saves of one object that overlap apply in order', async () => {
    const store = (await open()).store()
    const session = { draft: 1 }
    const saves = [store.set('id', session)]
    session.more = 1
    saves.push(store.set('id', session))
    delete session.more
    await Promise.all([...saves, store.set('id', session)])
    expect(plain(await store.get('id'))).toEqual({ draft: 1 })
  })

  test('an object that was not loaded replaces the fields, and a touch neither changes them nor creates a session', async () => {
    const store = (await open()).store()
    await store.set('id', { a: 1 })
    await store.set('id', { b: 2 })
    for (const id of ['id', 'unknown']) await store.touch(id, { c: 3 })
    expect([plain(await store.get('id')), await store.get('unknown')]).toEqual([{ b: 2 }, null])
  })

  test('the version of another session, copied along with its fields, is ignored', async () => {
    const store = (await open()).store()
    await store.set('old', { cart: 1 })
    const old = await store.get('old')
    await store.destroy('old')
    await store.set('new', { ...old })
    expect(plain(await store.get('new'))).toEqual({ cart: 1 })
  })

  test('a library can set its own record again after destroying it', async () => {
    const store = (await open()).store()
    const marker = { cookie: { expires: Date.now() + HOUR, maxAge: HOUR } }
    for (let round = 0; round < 3; round++) {
      await store.destroy('issuer|ada')
      expect(await store.get('issuer|ada')).toBeNull()
      await store.set('issuer|ada', marker)
      expect(await store.get('issuer|ada')).not.toBeNull()
    }
  })

  test.each([
    ['a session with a user', { userId: 7 }, () => ({ cart: 1 })],
    ['the session of a framework', { cookie: cookie(DAY) }, () => ({ cart: 1 })],
    ['a record, as a session with a user', { a: 1 }, () => ({ userId: 7 })],
    ['a record, as the session of a framework', { a: 1 }, () => ({ cookie: cookie(DAY) })],
    ['a record, as it was loaded', { a: 1 }, (loaded) => ({ ...loaded, a: 2 })],
    ['a record, around its loaded data', { data: { token: 1 } }, ({ data }) => ({ data, header: 2 })],
  ])('a late save does not bring back %s', async (_, first, late) => {
    const store = (await open()).store()
    await store.set('id', { ...first })
    const loaded = await store.get('id')
    await store.destroy('id')
    await store.set('id', late(loaded))
    expect(await store.get('id')).toBeNull()
  })

  test('the arguments of koa-session are refused, and nothing is written', async () => {
    const sessions = await open()
    const store = sessions.store()
    for (const call of [
      () => store.get('id', DAY),
      () => store.set('id', {}, 'session'),
      () => store.destroy('id', {}),
    ])
      expect(call).toThrow(
        expect.objectContaining({ code: 'OPTION_INVALID', message: expect.stringContaining('koa-session') }),
      )
    await sessions.close()
    expect(sessions.status.writes).toBe(0)
  })

  test('a call without a callback that fails is a warning, and no unhandled rejection', async () => {
    const warned = warnings()
    const sessions = await open()
    const store = Object.assign(sessions.store(), { generate: vi.fn() })
    await sessions.close()
    store.destroy('id', undefined)
    store.set('id', {}, undefined)
    store.regenerate({ sessionID: 'id' }, undefined)
    // Node reports unhandled rejections, which fail the run, before the next iteration of the event loop.
    await setImmediate()
    expect(store.generate).toHaveBeenCalledOnce()
    expect(warned).toEqual([
      expect.stringContaining('not be destroyed'),
      expect.stringContaining('not be saved'),
    ])
  })

  test("a session ends with its cookie's date, or after a day without one", async () => {
    const advance = stopClock()
    const store = (await open()).store()
    const lifetimes = { past: -1, hour: HOUR, month: 30 * DAY }
    await store.set('past', { cookie: cookie(HOUR) })
    for (const [id, ms] of Object.entries(lifetimes)) await store.set(id, { cookie: cookie(ms) })
    await store.set('browser', { cookie: { originalMaxAge: null, expires: null } })
    const live = (...ids) => Promise.all(ids.map(async (id) => (await store.get(id)) !== null))
    expect(await live('past', 'hour')).toEqual([false, true])
    advance(DAY)
    expect(await live('hour', 'browser', 'month')).toEqual([false, false, true])
  })

  test.each([
    [HOUR, 30 * DAY],
    [30 * DAY, HOUR],
  ])(
    "a slow request with a cookie of %d ms does not undo another one's change to %d ms",
    async (oldMs, newMs) => {
      const advance = stopClock()
      const store = (await open()).store()
      await store.set('id', { cookie: cookie(oldMs) })
      const [slow, quick] = [await store.get('id'), await store.get('id')]
      const changed = cookie(newMs)
      await store.touch('id', { ...quick, cookie: changed })
      advance(2 * MINUTE)
      // express-session loses a millisecond of `originalMaxAge` when the clock ticks during a touch.
      await store.set('id', { ...slow, cookie: cookie(oldMs - 1), seen: true })
      expect(plain(await store.get('id'))).toEqual(plain({ cookie: changed, seen: true }))
    },
  )
})

describe('connecting', () => {
  test('needs a namespace, and the error says which one keeps the stored sessions', async () => {
    await using app = await connectApp({ session: url }, { name: 'shop' })
    for (const connecting of [() => connect(url), () => connect(url, {}), () => app.sessions()])
      await expect(connecting()).rejects.toMatchObject({
        code: 'OPTION_INVALID',
        message: expect.stringMatching(/namespace is required.*'default' keeps.*only one application/),
      })
  })

  test.each([
    ['cache:6379', {}, 'ENGINE_WRONG_ROLE'],
    ['sessions.db', {}, 'ENGINE_URL_INVALID'],
    ['embedded:', {}, 'ENGINE_WRONG_ROLE'],
    [undefined, {}, 'OPTION_INVALID'],
    [{ redis: { evalSha() {} } }, {}, 'OPTION_INVALID'],
    [url, { ttl: 60 }, 'OPTION_UNKNOWN'],
    [url, { namespace: '' }, 'OPTION_INVALID'],
    [url, { idleTimeoutMs: 0 }, 'OPTION_INVALID'],
    [url, { maxSessionsPerUser: '3' }, 'OPTION_INVALID'],
    [`sqlite:${folder}/empty.db`, { createTables: false }, 'ENGINE_TABLE_MISSING'],
    [url, { takeOver: {} }, 'OPTION_INVALID'],
  ])('%# is refused', async (target, options, code) => {
    await expect(connect(target, { namespace: 'default', ...options })).rejects.toMatchObject({ code })
  })

  test('a missing socket file is no ENOENT, which frameworks would take for a missing session', async () => {
    const error = await connect(`postgres://user:hunter2@localhost/shop?host=${folder}`, {
      namespace: 'default',
    }).catch((failure) => failure)
    expect(error).toMatchObject({ code: 'SESSION_STORE_UNAVAILABLE', cause: { code: 'ENOENT' } })
    expect(error.message).not.toContain('hunter2')
  })

  test('closing waits for a save in flight, and refuses later calls', async () => {
    const connectClient = clientsOf(url)
    const sessions = await connectClient()
    const saving = sessions.store().set('id', { a: 1 })
    await Promise.all([sessions.close(), saving])
    await expect(sessions.load('id')).rejects.toMatchObject({ code: 'SESSION_CLOSED' })
    expect((await (await connectClient()).load('id')).data).toEqual({ a: 1 })
  })
})
