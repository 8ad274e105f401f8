import { inspect } from 'node:util'
import { beforeAll, describe, expect, test } from 'vitest'
import { resolveSessionsOptions } from '../../src/session/options.ts'
import { Sessions } from '../../src/session/sessions.ts'
import { sharedRedis } from '../interop/shared-engines.ts'
import { thirdPartyPackage } from '../interop/third-party.ts'
import { clientsOf, DAY, HOUR, MINUTE, stopClock, warnings } from './clients.ts'
import { inMemory } from './memory-backend.ts'
import { behindProxy } from './outage.ts'
import { REVOCATIONS } from './revocation.ts'
import { browser, startExpress, startFastify, startFastify112 } from './web-apps.ts'

let url = ''
beforeAll(async () => {
  url = (await sharedRedis()).url
})

const hour = { maxAge: HOUR }

describe.each([
  ['express', startExpress, {}],
  ['express', startExpress, { cookie: hour }],
  ['express', startExpress, { cookie: hour, rolling: true, resave: true, saveUninitialized: true }],
  ['@fastify/session 11.1', startFastify, { cookie: hour }],
  ['@fastify/session 11.1', startFastify, { rolling: false, saveUninitialized: false }],
  ['@fastify/session 11.2', startFastify112, { cookie: hour }],
  ['@fastify/session 11.2', startFastify112, { rolling: false, saveUninitialized: false }],
])('%s, configuration %#', (_, start, options) => {
  /** Two instances of the application, and a user who has logged in. */
  async function loggedIn(storeOptions = {}) {
    const connect = clientsOf(url, storeOptions)
    const sessions = await connect()
    const [one, other] = [
      await start(sessions.store(), options),
      await start((await connect()).store(), options),
    ]
    const user = browser()
    await user.get(one, '/?cart=pen&x=1&y=1')
    const anonymous = browser(user.cookie)
    await user.get(other, '/login')
    return { one, other, user, anonymous, sessions, connect }
  }

  test('a login keeps the cart under a new id, and no response shows the reserved property', async () => {
    const { one, user, anonymous, sessions } = await loggedIn()
    const page = await user.get(one)
    expect(page).toMatchObject({ user: 'ada', cart: 'pen' })
    expect(page).not.toHaveProperty('__fenbu')
    expect(await anonymous.get(one)).not.toHaveProperty('cart')
    expect(await sessions.listOf('ada')).toHaveLength(1)
  })

  test('overlapping requests keep their changes and deletions, and a slow read undoes none', async () => {
    const { one, other, user } = await loggedIn()
    const finishRead = await one.hold(() => user.get(one, '/?hold'))
    const finishWrite = await one.hold(() => user.get(one, '/?hold&a=1&x='))
    await user.get(other, '/?b=2&y=')
    await finishWrite()
    await finishRead()
    const page = await user.get(other)
    expect([page.user, page.a, page.b, page.x, page.y]).toEqual(['ada', '1', '2', undefined, undefined])
  })

  test.each(['/?hold&a=1', '/?hold', '/reload?hold'])('a slow %s does not undo a logout', async (path) => {
    const { one, other, user, sessions } = await loggedIn()
    const { cookie } = user
    const finish = await one.hold(() => browser(cookie).get(one, path))
    await user.get(other, '/logout')
    await finish()
    const page = await browser(cookie).get(one)
    expect([page.user, page.cart, page.a, page.reloaded]).toEqual([
      undefined,
      undefined,
      undefined,
      undefined,
    ])
    expect(await sessions.listOf('ada')).toEqual([])
  })

  test('a slow request does not change the session of a later login, which restarts the absolute timeout', async () => {
    const advance = stopClock()
    const { one, other, user } = await loggedIn({ absoluteTimeoutMs: 30 * MINUTE })
    const old = browser(user.cookie)
    const finish = await one.hold(() => browser(old.cookie).get(one, '/?hold&late=1'))
    await user.get(other, '/login')
    await finish()
    expect(await user.get(one)).not.toHaveProperty('late')
    expect((await old.get(one)).user).toBeUndefined()
    advance(20 * MINUTE)
    await user.get(other, '/login')
    advance(30 * MINUTE - 1)
    expect((await user.get(one)).user).toBe('ada')
    advance(1)
    expect((await user.get(one)).user).toBeUndefined()
  })

  test("the request's session id gives the listed handle, and spares the device", async () => {
    const { one, user, sessions } = await loggedIn()
    const [{ id }, second] = [await user.get(one), browser()]
    await second.get(one, '/login')
    expect(await sessions.destroyAllOf('ada', { except: id })).toBe(1)
    const listed = await sessions.listOf('ada')
    expect(listed).toMatchObject([{ handle: sessions.handleOf(id) }])
    expect(JSON.stringify(listed)).not.toContain(id)
    expect([(await user.get(one)).user, (await second.get(one)).user]).toEqual(['ada', undefined])
    expect(await sessions.destroyByHandle('bob', listed[0].handle)).toBe(false)
    expect(await sessions.destroyByHandle('ada', listed[0].handle)).toBe(true)
    expect((await user.get(one)).user).toBeUndefined()
  })

  test('a reload sees the changes of others', async () => {
    const { one, other, user } = await loggedIn()
    const finish = await one.hold(() => user.get(one, '/reload?hold'))
    await user.get(other, '/?b=2')
    expect(await finish()).toMatchObject({ b: '2' })
    expect(await user.get(other)).toMatchObject({ user: 'ada', b: '2', reloaded: 'yes' })
  })

  test('reads keep the session alive with few writes, until it is idle', async () => {
    const advance = stopClock()
    const { one, user, sessions } = await loggedIn({ idleTimeoutMs: 30 * MINUTE })
    const before = sessions.status.writes
    for (let request = 0; request < 20; request++) {
      advance(request % 4 === 0 ? 25 * MINUTE : 1_000)
      expect(await user.get(one)).toMatchObject({ user: 'ada' })
    }
    expect(sessions.status.writes - before).toBeLessThanOrEqual(10)
    advance(30 * MINUTE)
    expect((await user.get(one)).user).toBeUndefined()
  })

  test('"remember me" extends the session and its cookie', async () => {
    const advance = stopClock()
    const { one, other, user } = await loggedIn()
    await user.get(one, `/remember?ms=${30 * DAY}`)
    advance(29 * DAY)
    const page = await user.get(other, '/?a=1')
    expect(page).toMatchObject({ user: 'ada', cookie: { originalMaxAge: 30 * DAY } })
    expect(page.setCookie).toContain(`Expires=${new Date(Date.now() + 30 * DAY).toUTCString()}`)
    expect(page.setCookie).toContain('HttpOnly')
    advance(30 * DAY)
    expect((await user.get(one)).user).toBeUndefined()
  })

  test('log out everywhere ends the session, and an oversized save does not', async () => {
    const { one, user, sessions } = await loggedIn()
    expect(await user.get(one, '/large')).toMatchObject({ status: 500, code: 'SESSION_TOO_LARGE' })
    expect(await user.get(one)).toMatchObject({ user: 'ada' })
    expect(await sessions.destroyAllOf('ada')).toBe(1)
    expect((await user.get(one)).user).toBeUndefined()
  })

  test('while the store is down, a request fails and the cookie is kept', async () => {
    const { user, connect } = await loggedIn()
    const store = await behindProxy(url)
    const web = await start((await connect({}, store.url)).store(), options)
    await store.stop()
    expect(await user.get(web)).toMatchObject({
      status: 500,
      code: 'SESSION_STORE_UNAVAILABLE',
      setCookie: undefined,
    })
    store.restart()
    await expect.poll(() => user.get(web)).toMatchObject({ user: 'ada' })
  })
})

describe.each([
  ['express-session', startExpress],
  ['@fastify/session 11.1', startFastify],
  ['@fastify/session 11.2', startFastify112],
])('a login that %s regenerates', (_, start) => {
  async function loggedIn(between = () => {}) {
    warnings()
    const sessions = await clientsOf(url)()
    const web = await start(sessions.store(), { between: (id) => between(sessions, id) })
    const user = browser()
    const { id } = await user.get(web, '/login')
    return { sessions, web, user, id }
  }

  test('keeps its device: an earlier id spares it, and an earlier handle ends it', async () => {
    const { sessions, web, user, id } = await loggedIn()
    for (const path of ['/login', '/refresh', '/again', '/rotate']) await user.get(web, path)
    expect(await sessions.destroyAllOf('ada', { except: id })).toBe(0)
    expect((await user.get(web)).user).toBe('ada')
    expect(await sessions.destroyByHandle('ada', sessions.handleOf(id))).toBe(true)
    expect((await user.get(web)).user).toBeUndefined()
  })

  describe.each(REVOCATIONS)('and %s', (_, revoke) => {
    test.each(['/login', '/refresh', '/again', '/rotate'])(
      'stays revoked after a slow %s, and a fresh login works',
      async (path) => {
        const { sessions, web, user, id } = await loggedIn()
        const finish = await web.hold(() => user.get(web, `${path}?hold`))
        await revoke(sessions, 'ada', id)
        await finish()
        expect([(await user.get(web)).user, await sessions.listOf('ada')]).toEqual([undefined, []])
        await user.get(web, '/login')
        await user.get(web, '/refresh')
        expect((await user.get(web)).user).toBe('ada')
      },
    )

    test('is revoked while it has a new id and no user', async () => {
      const { sessions, web, user, id } = await loggedIn(() => revoke(sessions, 'ada', id))
      await user.get(web, '/rotate')
      expect([(await user.get(web)).user, await sessions.listOf('ada')]).toEqual([undefined, []])
    })
  })

  test('is spared by its new id before that has a user', async () => {
    const { web, user } = await loggedIn((sessions, except) => sessions.destroyAllOf('ada', { except }))
    const other = browser()
    await other.get(web, '/login')
    await user.get(web, '/rotate')
    expect([(await user.get(web)).user, (await other.get(web)).user]).toEqual(['ada', undefined])
  })
})

test.each([
  ['11.1', 'between,reload,regenerate', startFastify],
  ['11.1', 'between,destroy,regenerate', startFastify],
  ['11.1', 'destroy,between,regenerate', startFastify],
  ['11.1', 'between,destroy,decrypt', startFastify],
  ['11.1', 'regenerate,between,reload', startFastify],
  ['11.2', 'between,destroy,decrypt', startFastify112],
  ['11.2', 'regenerate,between,reload', startFastify112],
  ['11.2', 'regenerate,reload,between,regenerate', startFastify112],
])('with @fastify/session %s, a login after %s works unless it is revoked', async (_, steps, start) => {
  warnings()
  const sessions = await clientsOf(url)()
  const store = sessions.store()
  const copying = { get: (id, done) => store.get(id, (error, data) => done(error, data && { ...data })) }
  for (const method of ['set', 'compareAndSet', 'destroy']) copying[method] = store[method].bind(store)

  for (const [between, expected] of [
    [() => {}, 'ada'],
    [() => sessions.destroyAllOf('ada'), undefined],
  ]) {
    const [direct, wrapped] = [await start(store, { between }), await start(copying, { between })]
    const places = ['', '/onRequest', '/preHandler', '/not-found'].map((place) => [direct, place])
    for (const [web, place] of [...places, [wrapped, '']]) {
      const user = browser()
      await user.get(web, '/login')
      await user.get(web, `${place}/login-after?steps=${steps}`)
      expect((await user.get(web)).user, place).toBe(expected)

      await user.get(web, '/login')
      expect((await user.get(web)).user).toBe('ada')
    }
  }
})

test.each([
  ['/refresh', 'ada'],
  ['/logout', undefined],
])(
  'after a parallel %s, a slow req.login(req.user) of Passport leaves the user %s',
  async (path, expected) => {
    warnings()
    const [web, user] = [await startExpress((await clientsOf(url)()).store()), browser()]
    await user.get(web, '/login')
    const finish = await web.hold(() => user.get(web, '/refresh?hold'))
    await user.get(web, path)
    await finish()
    expect((await user.get(web)).user).toBe(expected)
  },
)

test.each([
  '/restart?',
  '/generate?',
  '/generate?login',
  '/generate?destroy',
  '/generate?destroy&login',
  '/rotate-reload?',
])('with %s, express-session starts another session of its user, unless that was revoked', async (path) => {
  warnings()
  warnings()
  const sessions = await clientsOf(url)()
  const [web, user] = [await startExpress(sessions.store()), browser()]
  await user.get(web, '/login')
  await user.get(web, path)
  expect((await user.get(web)).user).toBe('ada')
  const finish = await web.hold(() => user.get(web, `${path}&hold`))
  await sessions.destroyAllOf('ada')
  await finish()
  expect((await user.get(web)).user).toBeUndefined()
})

test.each([
  ['/again', '/again', 'ada'],
  ['/refresh', '/logout', undefined],
])("Passport's %s that %s has overtaken leaves the user %s", async (slow, fast, expected) => {
  warnings()
  const [web, user] = [await startExpress((await clientsOf(url)()).store()), browser()]
  await user.get(web, '/login')
  const finish = await web.hold(() => user.get(web, `${slow}?hold`))
  await user.get(web, fast)
  await finish()
  expect((await user.get(web)).user).toBe(expected)
})

describe.each([
  ['express', startExpress],
  ['@fastify/session 11.1', startFastify],
])('%s: the session expires during a login of its user', (_, start) => {
  test.each([
    ['nothing else', () => {}, 'ada'],
    ['destroyAllOf before the expiry', (sessions, isExpired) => isExpired || sessions.destroyAllOf('ada')],
    ['destroyAllOf after the expiry', (sessions, isExpired) => isExpired && sessions.destroyAllOf('ada')],
    ['destroyByHandle', (sessions, _, id) => sessions.destroyByHandle('ada', sessions.handleOf(id))],
    ['a wait of two hours', (_, __, ___, advance) => advance(HOUR)],
  ])('with %s', async (_, between, expected = undefined) => {
    warnings()
    const advance = stopClock()
    const backend = inMemory()
    const sessions = new Sessions(
      backend,
      undefined,
      resolveSessionsOptions({ namespace: 'shop', absoluteTimeoutMs: MINUTE }),
    )
    const [web, user] = [await start(sessions.store()), browser()]
    const { id } = await user.get(web, '/login')
    const finish = await web.hold(() => user.get(web, '/login?hold'))
    await between(sessions, false, id, advance)

    advance(2 * MINUTE)
    const row = await backend.read(sessions.handleOf(id))
    // The store drops the expired record.
    if (row.text.includes('ada')) backend.expire(sessions.handleOf(id))
    await between(sessions, true, id, advance)
    await finish()
    expect((await user.get(web)).user).toBe(expected)
  })
})

test("an application can store the request's session under a second id", async () => {
  const sessions = await clientsOf(url)()
  const [web, user] = [await startExpress(sessions.store()), browser()]
  await user.get(web, '/login')
  await user.get(web, '/share')
  expect((await sessions.load('shared')).data.passport).toEqual({ user: 'ada' })
})

test.each([
  ['a WebSocket', { url: '/', headers: { upgrade: 'websocket' } }],
  ['Socket.IO with polling', { url: '/socket.io/?EIO=4&transport=polling', headers: {} }],
])('the session of %s saves each assignment, and no other field', async (_, request) => {
  const sessions = await clientsOf(url)()
  const store = sessions.store()
  await startExpress(store)
  const { id } = await sessions.create({ room: 'lobby', theme: 'light' })
  const socket = store.createSession({ ...request, sessionID: id, sessionStore: store }, await store.get(id))
  for (const theme of ['dark', 'blue']) {
    const other = await sessions.load(id)
    Object.assign(other.data, { room: 'game', theme })
    await other.save()
    socket.room = 'lobby'
    await new Promise((resolve) => socket.save(resolve))
    expect((await sessions.load(id)).data).toMatchObject({ room: 'lobby', theme })
  }
  expect(inspect(socket)).toMatch(/^Session \{\s+room: 'lobby'/)
})

describe('@fastify/session 11.2', () => {
  test('a session of 11.1 goes on, and a slow request does not undo the regeneration that ends it', async () => {
    const warned = warnings()
    const sessions = await clientsOf(url)()
    const [before, web] = [await startFastify(sessions.store()), await startFastify112(sessions.store())]
    const user = browser()
    await user.get(before, '/login')
    expect((await user.get(web)).user).toBe('ada')
    const finishSave = await web.hold(() => browser(user.cookie).get(web, '/?hold&userId=bob'))
    const finishLogin = await web.hold(() => browser(user.cookie).get(web, '/login?hold'))
    await user.get(web, '/reset')
    expect(await finishSave()).toMatchObject({
      status: 200,
      setCookie: expect.stringContaining('sessionId=;'),
    })
    expect(await finishLogin()).toMatchObject({ code: 'ENOENT' })
    expect([(await user.get(web)).user, await sessions.listOf('ada'), warned]).toEqual([undefined, [], []])
  })

  test('the first generation, which is the id, is not stored', async () => {
    const sessions = await clientsOf(url)()
    const { id } = await browser().get(await startFastify112(sessions.store()), '/?a=1')
    expect(Object.keys((await sessions.load(id)).data)).toEqual(['a', 'cookie'])
  })
})

test('express-session gets its own classes from store.load, also for a session of the plain API', async () => {
  const { Session, Cookie } = await thirdPartyPackage('express-session')
  const sessions = await clientsOf(url)()
  const store = sessions.store()
  await startExpress(store, { cookie: { secure: true } })
  const { id } = await sessions.create({ a: 1 })
  const session = await new Promise((resolve) => store.load(id, (error, loaded) => resolve(error ?? loaded)))
  expect([session instanceof Session, session.cookie instanceof Cookie]).toEqual([true, true])
  expect([session.id, session.a, session.cookie.secure]).toEqual([id, 1, true])
})

test('an error among the flash messages is stored as JSON writes it, with the login and a warning', async () => {
  const warned = warnings()
  const web = await startExpress((await clientsOf(url)()).store())
  const user = browser()
  await user.get(web, '/flash')
  expect(await user.get(web)).toMatchObject({ user: 'ada', flash: { error: [{}] } })
  expect(warned).toEqual([expect.stringMatching(/without the content.*"flash"/)])
})

describe('Hono', () => {
  async function startHono(cookie, connect = clientsOf(url)) {
    const sessions = await connect()
    const web = new (await thirdPartyPackage('hono')).Hono().use(sessions.hono(cookie))
    const reply = (c) => c.json(c.get('session').data)
    web.get('/', (c) => reply(c, Object.assign(c.get('session').data, c.req.query())))
    web.get('/login', async (c) => {
      c.get('session').data.userId = 'ada'
      await c.get('session').regenerate()
      return Response.redirect('http://localhost/')
    })
    web.get('/logout', async (c) => reply(c, await c.get('session').destroy()))
    web.get('/goodbye', async (c) => {
      const session = c.get('session')
      await session.destroy()
      session.data.message = '再见'
      return reply(c, await session.regenerate())
    })
    web.get('/overtaken', async (c) => {
      await sessions.destroy(c.get('session').id)
      c.get('session').data.late = true
      if (c.req.query('save')) await c.get('session').save()
      return reply(c)
    })
    web.get('/bad', async (c) => {
      if (c.req.query('regenerate')) await c.get('session').regenerate()
      c.get('session').data.value = 1n
      return c.text('saved')
    })
    web.get('/rotate-second', async (c) => {
      const first = await sessions.load(c.get('session').id)
      await first.regenerate()
      await c.get('session').regenerate()
      return c.json({ firstId: first.id })
    })
    web.onError((error, c) => c.json({ code: error.code }, 500))
    return async (path, sent = '', headers = {}) => {
      const response = await web.request(path, { headers: { cookie: `other=1; ${sent}`, ...headers } })
      const [setCookie] = response.headers.getSetCookie()
      return {
        setCookie,
        cookie: setCookie?.split(';')[0],
        data: await response.json().catch(() => undefined),
      }
    }
  }

  test('sets the cookie at the first write and at login, and clears it at logout', async () => {
    const get = await startHono()
    expect((await get('/', 'sid=forged')).setCookie).toBeUndefined()
    const first = await get('/?cart=pen', 'sid=forged')
    expect(first.setCookie).toMatch(/^sid=[\w-]{43}; Path=\/; HttpOnly; SameSite=lax$/)
    const { cookie } = await get('/login', first.cookie)
    expect((await get('/', first.cookie)).data).toEqual({})
    expect((await get('/bad', cookie)).data).toEqual({ code: 'SESSION_VALUE_INVALID' })
    expect(await get('/', cookie)).toEqual({ data: { cart: 'pen', userId: 'ada' } })
    expect((await get('/logout', cookie)).setCookie).toMatch(/^sid=; Max-Age=0; Path=\//)
    expect((await get('/', cookie)).data).toEqual({})
  })

  test.each(['/overtaken', '/overtaken?save=1'])(
    'a request whose session another one ends saves nothing and leaves the cookie alone: %s',
    async (path) => {
      const get = await startHono()
      const { cookie } = await get('/login')
      expect((await get(path, cookie)).setCookie).toBeUndefined()
      expect((await get('/', cookie)).data).toEqual({})
    },
  )

  test('the second of two parallel regenerations leaves the cookie of the first alone', async () => {
    const get = await startHono()
    const { setCookie, data } = await get('/rotate-second', (await get('/login')).cookie)
    expect(setCookie).toBeUndefined()
    expect((await get('/', `sid=${data.firstId}`)).data).toEqual({ userId: 'ada' })
  })

  test('a save that fails after regenerate still sets the new cookie', async () => {
    const get = await startHono()
    const { cookie, data } = await get('/bad?regenerate=1', (await get('/login')).cookie)
    expect(data).toEqual({ code: 'SESSION_VALUE_INVALID' })
    expect((await get('/', cookie)).data).toEqual({ userId: 'ada' })
  })

  test('regenerate after destroy keeps a message for the next page, and not the user', async () => {
    const get = await startHono()
    const { cookie } = await get('/goodbye', (await get('/login')).cookie)
    expect((await get('/', cookie)).data).toEqual({ message: '再见' })
  })

  test.each([15 * MINUTE, 30 * DAY])('a session lasts as long as its cookie of %d ms', async (maxAgeMs) => {
    const advance = stopClock()
    const get = await startHono({ maxAgeMs })
    const first = await get('/?cart=pen')
    advance(maxAgeMs - 1)
    const { cookie } = await get('/login', first.cookie)
    advance(maxAgeMs - 1)
    expect((await get('/?a=1', cookie)).data).toEqual({ cart: 'pen', userId: 'ada', a: '1' })
    advance(1)
    expect((await get('/', cookie)).data).toEqual({})
  })

  test('a session that was stored without the date of its cookie gets it', async () => {
    const advance = stopClock()
    const connect = clientsOf(url)
    const sessions = await connect()
    const [short, long] = [await sessions.create({ a: 1 }), await sessions.create({ a: 2 })]
    const getShort = await startHono({ maxAgeMs: HOUR }, connect)
    const getLong = await startHono({ maxAgeMs: 30 * DAY }, connect)
    advance(HOUR)
    expect((await getShort('/', `sid=${short.id}`)).data).toEqual({})
    await getLong('/', `sid=${long.id}`)
    advance(29 * DAY)
    expect((await getLong('/', `sid=${long.id}`)).data).toEqual({ a: 2 })
  })

  test('takes cookie attributes, and refuses those that would break the header', async () => {
    const get = await startHono({ name: 'shop', domain: 'shop.example', sameSite: 'strict', maxAgeMs: HOUR })
    expect((await get('/login', '', { 'x-forwarded-proto': 'https' })).setCookie).toMatch(
      /^shop=.{43}; Max-Age=3600; Path=\/; Domain=shop.example; HttpOnly; SameSite=strict; Secure$/,
    )
    for (const cookie of [{ name: 'a b' }, { path: '/; Secure' }, { name: '__Host-sid', path: '/shop' }])
      await expect(startHono(cookie)).rejects.toMatchObject({ code: 'OPTION_INVALID' })
  })
})
