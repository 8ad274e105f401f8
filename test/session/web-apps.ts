import { EventEmitter, once } from 'node:events'
import { onTestFinished } from 'vitest'
import { thirdPartyPackage } from '../interop/third-party.ts'

const secret = 'a secret of at least thirty-two characters'

/** Holds requests with `?hold` between the load and the save of their session. */
function gate() {
  const arrivals = new EventEmitter()
  return {
    pass: (query) => 'hold' in query && new Promise((release) => arrivals.emit('held', release)),
    /** Starts a request and resolves, once it has loaded its session, with a function that lets it finish. */
    async hold(start) {
      const response = start()
      const [release] = await once(arrivals, 'held')
      return () => {
        release()
        return response
      }
    },
  }
}

/** `?name=value` sets a field, and `?name=` deletes it. */
function applyQuery(session, { hold: _, ...query }) {
  for (const [name, value] of Object.entries(query))
    if (value === '') delete session[name]
    else session[name] = value
}

/** An express application with express-session and passport. `/rotate` calls `between` when it has a new id and no user yet. */
export async function startExpress(store, { between = () => {}, ...options } = {}) {
  const express = await thirdPartyPackage('express')
  const session = await thirdPartyPackage('express-session')
  const passport = new (await thirdPartyPackage('passport')).Passport()
  passport.serializeUser((user, done) => done(null, user.id))
  passport.deserializeUser((id, done) => done(null, { id }))
  const { pass, hold } = gate()
  const web = express()
  web.use(session({ store, secret, resave: false, saveUninitialized: false, ...options }), passport.session())
  const route = (path, handle) =>
    web.get(path, async (request, response, next) => {
      await pass(request.query)
      handle(request, (error) =>
        error
          ? next(error)
          : response.json({ ...request.session, user: request.user?.id, id: request.sessionID }),
      )
    })
  route('/', ({ session, query }, done) => done(applyQuery(session, query)))
  route('/login', (request, done) => request.login({ id: 'ada' }, { keepSessionInfo: true }, done))
  route('/logout', (request, done) => request.logout(done))
  route('/refresh', (request, done) => request.login(request.user, done))
  route('/restart', (request, done) =>
    request.session.destroy(() =>
      request.sessionStore.regenerate(request, () => {
        request.session.passport = { user: 'ada' }
        done()
      }),
    ),
  )
  route('/generate', (request, done) => {
    const start = () => {
      request.sessionStore.generate(request)
      if ('login' in request.query) return request.login({ id: 'ada' }, done)
      request.session.passport = { user: 'ada' }
      done()
    }
    return 'destroy' in request.query ? request.session.destroy(start) : start()
  })
  route('/rotate-reload', (request, done) =>
    request.session.regenerate(() =>
      request.session.save(() => request.session.reload(() => request.login({ id: 'ada' }, done))),
    ),
  )
  route('/share', ({ session, sessionStore }, done) => sessionStore.set('shared', session, done))
  route('/again', (request, done) => request.logout(() => request.login({ id: 'ada' }, done)))
  route('/rotate', (request, done) =>
    request.session.regenerate(async () => {
      await between(request.sessionID)
      request.session.passport = { user: 'ada' }
      done()
    }),
  )
  route('/flash', ({ session }, done) => {
    Object.assign(session, { passport: { user: 'ada' }, flash: { error: [new Error('wrong code')] } })
    done()
  })
  route('/remember', ({ session, query }, done) => {
    session.cookie.maxAge = Number(query.ms)
    done()
  })
  route('/reload', (request, done) =>
    request.session.reload((error) => {
      request.session.reloaded = 'yes'
      done(error)
    }),
  )
  route('/large', ({ session }, done) => Object.assign(session, { large: 'x'.repeat(1e6) }).save(done))
  web.use(
    (error, _request, response, _next) =>
      response.headersSent || response.status(500).json({ code: error.code }),
  )
  const server = web.listen(0, '127.0.0.1')
  await once(server, 'listening')
  onTestFinished(() => server.close().closeAllConnections())
  return { url: `http://127.0.0.1:${server.address().port}`, hold }
}

/** Like `startFastify`, with @fastify/session 11.2. */
export function startFastify112(store, options = {}) {
  return startFastify(store, options, 'fastify-session-11.2')
}

/** A Fastify application with @fastify/session 11.1 and the same routes. */
export async function startFastify(
  store,
  { cookie, between = () => {}, ...options } = {},
  version = '@fastify/session',
) {
  const { pass, hold } = gate()
  const web = (await thirdPartyPackage('fastify'))({ forceCloseConnections: true })
  web.register(await thirdPartyPackage('@fastify/cookie'))
  const plugin = await thirdPartyPackage(version)
  web.register(plugin, { store, secret, cookie: { secure: false, ...cookie }, ...options })
  const route = (path, handle) =>
    web.get(path, async (request) => {
      await pass(request.query)
      await handle(request)
      return { ...request.session, user: request.session?.userId, id: request.session?.sessionId }
    })
  route('/', ({ session, query }) => applyQuery(session, query))
  route('/login', async (request) => {
    const notCopied = ['cookie', '__fastifySessionMetadata']
    await request.session.regenerate(Object.keys(request.session).filter((name) => !notCopied.includes(name)))
    request.session.userId = 'ada'
  })
  route('/logout', ({ session }) => session.destroy())
  route('/refresh', ({ session }) => session.regenerate(['userId']))
  route('/again', async (request) => {
    delete request.session.userId
    await request.session.save()
    await request.session.regenerate()
    request.session.userId = 'ada'
  })
  route('/rotate', async (request) => {
    await request.session.regenerate()
    await between(request.session.sessionId)
    request.session.userId = 'ada'
  })
  const loginAfter = async (request) => {
    const loaded = request.session
    const steps = {
      between,
      decrypt: () => new Promise((done) => web.decryptSession('invalid', request, done)),
    }
    for (const step of request.query.steps.split(','))
      await (step in steps ? steps[step]() : (request.session ?? loaded)[step]())
    request.session.userId = 'ada'
  }
  route('/login-after', loginAfter)
  for (const hook of ['onRequest', 'preHandler'])
    web.get(`/${hook}/login-after`, { [hook]: loginAfter }, () => ({}))
  web.setNotFoundHandler(async (request) => loginAfter(request).then(() => ({})))
  route('/reset', ({ session }) => session.regenerate())
  route('/remember', ({ session, query }) => {
    session.options({ maxAge: Number(query.ms) })
    return session.save()
  })
  route('/reload', async (request) => {
    await request.session.reload()
    request.session.reloaded = 'yes'
  })
  route('/large', ({ session }) =>
    Object.assign(session, { large: 'x'.repeat(1e6) })
      .save()
      .finally(() => delete session.large),
  )
  onTestFinished(() => web.close())
  return { url: await web.listen({ host: '127.0.0.1', port: 0 }), hold }
}

/** A client with a jar for one cookie. */
export function browser(cookie = '') {
  const self = {
    cookie,
    async get({ url }, path = '/') {
      const response = await fetch(url + path, { headers: { cookie: self.cookie } })
      const setCookie = response.headers.getSetCookie().at(-1)
      self.cookie = setCookie?.split(';')[0] ?? self.cookie
      return { ...(await response.json()), status: response.status, setCookie }
    },
  }
  return self
}
