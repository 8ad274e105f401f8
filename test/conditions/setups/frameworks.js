import { once } from 'node:events'
import { createRequire } from 'node:module'
import { closing } from '../cell.js'

const load = createRequire(new URL('../../interop/', import.meta.url))
const SECRET = 's'.repeat(32)

/** Each starts an application whose route calls `use(data, save)`, and returns a function that makes a request. */
export const FRAMEWORKS = {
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
