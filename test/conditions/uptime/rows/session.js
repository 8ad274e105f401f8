import assert from 'node:assert/strict'
import { promisify } from 'node:util'
import { connect } from 'fenbu/session'
import { closing, forEach, given, uniqueName } from '../../cell.js'
import { FRAMEWORKS } from '../../setups/frameworks.js'
import { onEach } from '../engines.js'
import { members } from '../setups.js'

/** The records of ended sessions stay until they expire. */
const ENDED = { keeps: { engineObjects: [1, 5] } }

export const rows = {
  ...onEach(['fenbu', 'redis', 'postgres', 'mysql'], 'logins and logouts', {
    covers: [
      ...members('session Sessions', 'create load listOf destroyAllOf'),
      ...members('session Session', 'save regenerate'),
    ],
    on: { redis: { reconnects: true }, postgres: ENDED, mysql: ENDED },
    async open(url) {
      const sessions = closing(await connect(url, { namespace: 'shop', timeoutMs: 30_000 }))
      async function run(userId) {
        const session = await sessions.load((await sessions.create({ userId })).id)
        await session.regenerate()
        Object.assign(session.data, { userId, visits: 1 })
        await session.save()
        await sessions.listOf(userId)
        await sessions.destroyAllOf(userId)
      }
      return { run }
    },
  }),
  ...onEach(['redis', 'postgres'], 'sessions that end one by one', {
    covers: [
      'session Session.destroy',
      ...members('session Sessions', 'destroy sweep'),
      ...members('session SessionStore', 'touch compareAndSet regenerate destroy'),
    ],
    on: { postgres: ENDED },
    async open(url) {
      const sessions = closing(await connect(url, { namespace: 'shop', timeoutMs: 30_000 }))
      const store = sessions.store()
      // express-session adds this method to its store.
      store.generate = (request) => Object.assign(request, { sessionID: uniqueName(), session: {} })

      async function run(id) {
        await (await sessions.create({ id })).destroy()
        assert.ok(await sessions.destroy((await sessions.create({ id })).id))

        await store.set(id, { cookie: {} })
        await store.touch(id, await store.get(id))
        await store.compareAndSet(id, id, Object.assign(await store.get(id), { visits: 1 }))
        const request = { sessionID: id }
        await promisify(store.regenerate).call(store, request)
        await store.destroy(request.sessionID)
      }
      return { run, settle: () => sessions.sweep() }
    },
  }),
  ...forEach(Object.entries(FRAMEWORKS), ([framework, start]) => ({
    [`requests of new users to ${framework}`]: {
      covers: [
        ...members('session Sessions', 'hono store destroyByHandle'),
        ...members('session SessionStore', 'get set'),
      ],
      needs: ['redis', 'packages'],
      async open() {
        const sessions = closing(await connect(given.redis, { namespace: 'shop', timeoutMs: 30_000 }))
        const users = []
        const request = await start(sessions, async (data, save) => {
          if (data.userId) return
          data.userId = uniqueName()
          await save()
          users.push(data.userId)
        })

        async function run() {
          const login = await request()
          await login.text()
          const cookie = login.headers.get('set-cookie').split(';')[0]
          await (await request({ headers: { cookie } })).text()
        }

        async function settle() {
          assert.ok(users.length > 0, 'control: no user has logged in')
          for (const user of users.splice(0)) {
            const [{ handle }] = await sessions.listOf(user)
            await sessions.destroyByHandle(user, handle)
          }
        }
        return { run, settle }
      },
    },
  })),
}
