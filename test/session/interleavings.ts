import { randomUUID } from 'node:crypto'
import { expect, onTestFinished, test } from 'vitest'
import { openBackend } from '../../src/session/backends/open-backend.ts'
import { resolveSessionsOptions } from '../../src/session/options.ts'
import { Sessions } from '../../src/session/sessions.ts'
import { plain } from './clients.ts'

/** Schedules that run at once, each on a session of its own. */
const AT_ONCE = 16

/** Runs two requests, with and without a logout, in every order of their individual reads and writes of the session. */
export function describeInterleavings(target) {
  const request = (change) => async (sessions, id) => {
    const store = sessions.store()
    const session = await store.get(id)
    if (session === null) return
    change(session)
    await store.set(id, session)
  }
  const requests = [
    request((session) => Object.assign(session, { a: 1, x: undefined })),
    request((session) => Object.assign(session, { b: 2, y: undefined })),
  ]

  test('no interleaving of two requests loses an update or a deletion', async () => {
    const schedules = await explore(target(), requests, async (sessions, id) => {
      expect(plain(await sessions.store().get(id))).toEqual({ userId: id, a: 1, b: 2 })
    })
    expect(schedules).toBe(6)
  })

  test('no interleaving of two requests and a logout leaves the session alive', async () => {
    const logout = (sessions, id) => sessions.store().destroy(id)
    const schedules = await explore(target(), [...requests, logout], async (sessions, id, written) => {
      expect([await sessions.load(id), await sessions.listOf(id)]).toEqual([undefined, []])
      // Up to the tombstone, which is last, every write keeps the changes of those before it.
      const bodies = written.map((text) => JSON.parse(text.slice(text.indexOf('\n'))))
      expect(bodies.pop()).not.toHaveProperty('userId')
      if (bodies.length === 2) expect(bodies[1]).toEqual({ userId: id, a: 1, b: 2 })
    })
    expect(schedules).toBeGreaterThan(90)
  })
}

/** Visits the tree of schedules and counts its leaves. A schedule lists which actor makes each call for the session's record. */
async function explore(target, actors, check) {
  const options = resolveSessionsOptions({ namespace: 'shop', sweepIntervalMs: 0, timeoutMs: 60_000 })
  const backend = await openBackend(target, options)
  onTestFinished(() => backend.close())
  const observer = new Sessions(backend, undefined, options)
  const unvisited = [[]]
  let schedules = 0

  const run = async (prefix) => {
    const id = randomUUID()
    await observer.store().set(id, { userId: id, x: 0, y: 0 })
    const written = []
    const processes = actors.map((actor) => {
      // `stopped` resolves when the actor waits for its next turn, or has finished.
      const process = { stopped: undefined, stop: undefined, resume: undefined }
      const start = () => {
        process.resume = undefined
        process.stopped = new Promise((resolve) => Object.assign(process, { stop: resolve }))
      }
      const turn = () =>
        new Promise((resolve) => {
          process.resume = () => resolve(start())
          process.stop()
        })
      const inTurn = (key, call) => (key === observer.handleOf(id) ? turn().then(call) : call())
      const gated = {
        ...backend,
        read: (key) => inTurn(key, () => backend.read(key)),
        write: (key, ifVersion, write) =>
          inTurn(key, async () => {
            const version = await backend.write(key, ifVersion, write)
            if (version !== undefined && key === observer.handleOf(id)) written.push(write.text)
            return version
          }),
      }
      start()
      const done = actor(new Sessions(gated, undefined, options), id).finally(() => process.stop())
      return Object.assign(process, { done })
    })
    const schedule = []
    for (;;) {
      await Promise.all(processes.map(({ stopped }) => stopped))
      const [first, ...others] = [...processes.keys()].filter((at) => processes[at].resume)
      if (first === undefined) break
      if (schedule.length >= prefix.length) unvisited.push(...others.map((other) => [...schedule, other]))
      schedule.push(prefix[schedule.length] ?? first)
      processes[schedule.at(-1)].resume()
    }
    await Promise.all(processes.map(({ done }) => done))
    await check(observer, id, written).catch((cause) => {
      throw new Error(`schedule ${schedule.join('')}: ${cause.message}`, { cause })
    })
    schedules++
  }

  while (unvisited.length > 0) await Promise.all(unvisited.splice(0, AT_ONCE).map(run))
  return schedules
}
