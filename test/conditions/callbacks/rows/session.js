import { defer, forEach, given, uniqueName } from '../../cell.js'
import { openApp } from '../../setups/app.js'
import { awaited, listener, plain } from '../kinds.js'

const openSessions = async (options) => (await openApp()).sessions({ namespace: 'shop', ...options })

const ARGUMENTS = {
  get: (id) => [id],
  load: (id) => [id],
  destroy: (id) => [id],
  set: (id) => [id, { cookie: {} }],
  touch: (id) => [id, { cookie: {} }],
  compareAndSet: (id) => [id, id, { cookie: {} }],
  regenerate: (sessionID) => [{ sessionID }],
}

export const rows = {
  userOf: plain(
    ['session SessionsOptions.userOf'],
    'userOf',
    () => 'ann',
    async (userOf) => {
      const sessions = await openSessions({ userOf })
      return async () => void (await sessions.create({ account: 'ann' }))
    },
  ),
  'userOf in a store': plain(
    [],
    'userOf',
    () => 'ann',
    async (userOf) => {
      const store = (await openSessions({ userOf })).store()
      return () => store.set(uniqueName(), { cookie: {}, account: 'ann' })
    },
  ),
  'takeOver.parse': awaited(
    ['session TakeOverOptions.parse'],
    async (parse) => {
      const redis = new (await import('ioredis')).Redis(given.redis)
      defer(() => redis.disconnect())
      const store = (await openSessions({ takeOver: { from: given.redis, parse } })).store()
      return async () => {
        const id = uniqueName()
        await redis.set(`sess:${id}`, '{"cookie":{},"userId":"ann"}', 'EX', 600)
        return (await store.get(id)).userId
      }
    },
    { good: JSON.parse, needs: ['redis'] },
  ),
  ...forEach(Object.keys(ARGUMENTS), (method) => ({
    [`callback of ${method}`]: listener(
      [`session SessionStore.${method}(callback)`],
      'session store',
      async (fn) => {
        const store = (await openSessions()).store()
        store.generate = (request) => Object.assign(request, { sessionID: uniqueName(), session: {} })
        return () => store[method](...ARGUMENTS[method](uniqueName()), fn)
      },
    ),
  })),
}
