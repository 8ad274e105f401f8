import { once } from 'node:events'
import { createRequire } from 'node:module'
import { connect } from 'fenbu/session'
import { closing, forEach, given } from '../../cell.js'
import { openApp } from '../../setups/app.js'
import { carrier, ERROR, JSON_TEXT, keyed } from '../kinds.js'

const load = createRequire(new URL('../../../interop/', import.meta.url))
const SECRET = 's'.repeat(32)
/** The stores of the frameworks save these as other stores do, with a warning of their own. */
const LENIENT = { ...JSON_TEXT, 'a Map': {}, 'a Set': {} }

const open = async (engine) => (engine ? closing(await connect(given[engine])) : (await openApp()).sessions())

/** Each starts an application whose route calls `use(data, save)`, and returns a function that makes a request. */
const FRAMEWORKS = {
  async express(sessions, use) {
    const app = load('express')()
    app.use(
      load('express-session')({
        store: sessions.store(),
        secret: SECRET,
        resave: false,
        saveUninitialized: true,
      }),
    )
    app.get('/', async ({ session }, response) => {
      await use(
        session,
        () => new Promise((resolve, reject) => session.save((error) => (error ? reject(error) : resolve()))),
      )
      response.end()
    })
    const server = closing(app.listen(0, '127.0.0.1'))
    await once(server, 'listening')
    return (init) => fetch(`http://127.0.0.1:${server.address().port}/`, init)
  },
  async fastify(sessions, use) {
    const app = closing(load('fastify')())
    app.register(load('@fastify/cookie'))
    app.register(load('@fastify/session'), {
      store: sessions.store(),
      secret: SECRET,
      cookie: { secure: false },
    })
    app.get('/', ({ session }) => use(session, () => session.save()).then(() => ''))
    const url = await app.listen({ host: '127.0.0.1', port: 0 })
    return (init) => fetch(url, init)
  },
  async hono(sessions, use) {
    const app = new (load('hono').Hono)().use(sessions.hono())
    app.get('/', async (context) => {
      const session = context.get('session')
      await use(session.data, () => session.save())
      return context.text('')
    })
    return (init) => app.request('/', init)
  },
}

/** Saves a value in one request, and reads it in the next. */
async function throughRequests(start) {
  let route
  const request = await start(await open(), async (...args) => route(...args))
  return async ({ field }) => {
    let refusal
    route = async (data, save) => {
      Object.assign(data, { field, visits: 1 })
      try {
        await save()
      } catch (error) {
        // express-session itself refuses a bigint.
        refusal = /BigInt/.test(error.message) ? { code: 'SESSION_VALUE_INVALID' } : error
        delete data.field
      }
    }
    const response = await request()
    await response.text()
    if (refusal) throw refusal

    const read = {}
    route = (data) => Object.assign(read, { field: structuredClone(data.field) })
    await (await request({ headers: { cookie: response.headers.get('set-cookie').split(';')[0] } })).text()
    return read
  }
}

export const rows = {
  ...forEach([undefined, 'redis', 'postgres', 'mysql'], (engine) => {
    const needs = engine ? [engine] : []
    return {
      [`session on ${engine ?? 'fenbu'}`]: carrier(
        [],
        JSON_TEXT,
        async () => {
          const sessions = await open(engine)
          return async (value) =>
            (await sessions.load((await sessions.create({ ...value, visits: 1 })).id)).data
        },
        { needs, gate: engine ? [] : [ERROR] },
      ),
      [`user on ${engine ?? 'fenbu'}`]: keyed(
        async () => {
          const sessions = await open(engine)
          return async (userId) =>
            (await sessions.create({ userId }).then(() => sessions.listOf(userId))).length === 1
        },
        { needs, collides: ['half an emoji'] },
      ),
    }
  }),
  ...forEach(Object.entries(FRAMEWORKS), ([name, start]) => ({
    [name]: carrier(
      ['session SessionStore.set(session)'],
      name === 'hono' ? JSON_TEXT : LENIENT,
      () => throughRequests(start),
      { needs: ['packages'] },
    ),
  })),
}
