// The calls that each framework makes when a request of user 7 regenerates its session and stores that user again.
// `login(sessions, id)` is a fresh login, and `relogin(sessions, id)` does nothing unless the id is logged in. Both return the id
// that the browser has afterwards. frameworks.interop.test.ts runs the frameworks themselves.
import { randomUUID } from 'node:crypto'

const METADATA = '__fastifySessionMetadata'

/** A new session object of @fastify/session. */
export function fastifySession(request, symbol = Symbol('request')) {
  return Object.assign(Object.create({ encryptedSessionId: '' }), { [symbol]: request })
}

async function login(sessions) {
  return (await sessions.create({ userId: 7 })).id
}

function withSession(regenerate) {
  return async (sessions, id) => {
    const session = await sessions.load(id)
    return session?.data.userId === 7 && (await regenerate(session)) ? session.id : id
  }
}

function withStore(regenerate) {
  return async (sessions, id) => {
    const store = sessions.store()
    store.generate = (request) => Object.assign(request, { sessionID: randomUUID(), session: {} })
    const session = await store.get(id)
    return session?.userId === 7 ? regenerate(store, { sessionID: id, session }) : id
  }
}

async function expressLogin(store, request) {
  await new Promise((resolve, reject) =>
    store.regenerate(request, (error) => (error ? reject(error) : resolve())),
  )
  await store.set(request.sessionID, Object.assign(request.session, { userId: 7 }))
  return request.sessionID
}

/** A later generation is the id in the store, a colon and a random text. */
async function nextGeneration(sessions, generation, isFresh) {
  const [store, [id]] = [sessions.store(), generation.split(':')]
  const loaded = await store.get(id)
  if (!loaded || (loaded[METADATA]?.generation ?? id) !== generation)
    return isFresh ? login(sessions) : generation
  if (!isFresh && loaded.userId !== 7) return generation

  const next = `${id}:${randomUUID()}`
  const session = Object.assign(fastifySession({ session: loaded }), { [METADATA]: { generation: next } })
  let current = generation
  try {
    await store.compareAndSet(id, generation, session)
    current = next
    await store.compareAndSet(id, next, Object.assign(session, { userId: 7 }))
  } catch (error) {
    if (error.code !== 'ENOENT') throw error
  }
  return current
}

export const RELOGINS = [
  { name: 'session.regenerate', login, relogin: withSession((session) => session.regenerate()) },
  {
    name: 'session.destroy and a login',
    login,
    relogin: withSession(async (session) => {
      await session.destroy()
      session.data.userId = 7
      return session.regenerate()
    }),
  },
  { name: "Passport's login", login, relogin: withStore(expressLogin) },
  {
    name: "Passport's logout and login",
    login,
    relogin: withStore(async (store, request) => {
      delete request.session.userId
      await store.set(request.sessionID, request.session)
      return expressLogin(store, request)
    }),
  },
  {
    name: '@fastify/session 11.1',
    login,
    relogin: withStore(async (store, request) => {
      const [id, session] = [randomUUID(), fastifySession(request)]
      await store.destroy(request.sessionID)
      await store.set(id, session)
      await store.set(id, Object.assign(session, { userId: 7 }))
      return id
    }),
  },
  {
    name: '@fastify/session 11.2',
    login: (sessions, id) => (id ? nextGeneration(sessions, id, true) : login(sessions)),
    relogin: (sessions, id) => nextGeneration(sessions, id, false),
  },
]
