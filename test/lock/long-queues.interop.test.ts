import { randomBytes, randomUUID } from 'node:crypto'
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import { below, pick, seededRandom } from '../../sim/simulator/index.ts'
import { openEngine } from '../../src/lock/connect.ts'
import { entryOf, refusesTryLock, statusOf } from '../../src/lock/core/index.ts'
import { connect } from '../../src/lock/index.ts'
import { SessionPool } from '../../src/lock/session/session-pool.ts'
import { NODE_WORLD } from '../../src/lock/world.ts'
import { startEmbedded } from '../coordination/embedded-engine.ts'
import { effort, firstSeed } from '../effort.ts'
import { sharedEtcd, sharedMariaDb, sharedPostgres, sharedRedis } from '../interop/shared-engines.ts'
import { startRelay } from '../platform/engines/relay.ts'

/** Long limits keep renewals and the machine's speed out of the results. */
const PATIENT = { ttlMs: 40_000, timeoutMs: 600_000 }

describeLongQueues('a fenbu server', startEmbedded)
describeLongQueues('etcd', sharedEtcd)
describeLongQueues('PostgreSQL', sharedPostgres, 8)
describeLongQueues('MariaDB', sharedMariaDb, 8)
describeLongQueues('Redis', sharedRedis)

/** The contract of all engines for a lock with many waiters, of which a client enqueues at least `enqueued`. */
function describeLongQueues(engineName, start, enqueued = Number.POSITIVE_INFINITY) {
  describe(`a long queue on ${engineName}`, () => {
    let server: { url: string; stop(): Promise<void> }
    beforeAll(async () => {
      server = await start()
    })
    afterAll(() => server?.stop())

    function open(url = server.url, options = PATIENT) {
      const locks = connect(url, options)
      onTestFinished(() => locks.close())
      return locks
    }

    async function openSession() {
      const engine = openEngine(server.url, undefined)
      const sessions = new SessionPool(engine, NODE_WORLD)
      onTestFinished(() => sessions.close().then(() => engine.close()))
      return await sessions.get(39_000)
    }

    /** Holds a lock until the waiters are in its queue, and then lets each release it at once. */
    async function serve(name, waiters, ask) {
      const { engine } = await openSession()
      const held = await open().lock(name)
      const waiting = Array.from({ length: waiters }, async (_, at) => (await ask(at)).close())
      await expect
        .poll(async () => (await engine.list(`lock:${name}`)).length, { timeout: 50_000 })
        .toBeGreaterThan(Math.min(waiters, enqueued))
      await held.close()
      await Promise.all(waiting)
    }

    it.each(['lock', 'lockShared'])(
      'costs each of 300 callers of %s at most twice the bytes of each of 75',
      async (method) => {
        const relay = await startRelay(server.url)
        onTestFinished(() => relay.close())
        const locks = open(relay.url)
        await locks.ready()

        const bytesForEach = []
        for (const waiters of [75, 300]) {
          const [name, before] = [randomUUID(), relay.repliedBytes()]
          await serve(name, waiters, () => locks[method](name))
          bytesForEach.push((relay.repliedBytes() - before) / waiters)
        }
        expect(bytesForEach[1]).toBeLessThan(2 * bytesForEach[0])
      },
    )

    it('admits the writers, readers and holders of permits of several clients in turn', async () => {
      const name = randomUUID()
      const clients = [0, 1].map((at) => open(server.url, { ...PATIENT, ttlMs: PATIENT.ttlMs - at }))
      const holding = { lock: 0, lockShared: 0, permit: 0 }
      const violations = []
      let lastToken = 0n
      const use = async (method, asking) => {
        const lease = await asking
        holding[method]++
        await new Promise(setImmediate)
        if ((holding.lock > 0 && holding.lock + holding.lockShared > 1) || holding.permit > 3)
          violations.push({ ...holding })
        if (lease.token?.value <= lastToken) violations.push(lease.token)
        lastToken = lease.token?.value ?? lastToken
        holding[method]--
        return lease
      }

      const permits = Array.from({ length: 90 }, async (_, at) =>
        (await use('permit', clients[at % 2].permit(name, 3))).close(),
      )
      await serve(name, 160, (at) => {
        const method = at % 8 < 4 ? 'lock' : 'lockShared'
        return use(method, clients[at % 2][method](name))
      })
      await Promise.all(permits)
      expect(violations).toEqual([])
    })

    it('loses all waiters that give up, and serves the one behind them', async () => {
      const name = randomUUID()
      const { engine } = await openSession()
      const length = () =>
        expect.poll(async () => (await engine.list(`lock:${name}`)).length, { timeout: 50_000 })
      const locks = open()
      const held = await locks.lock(name)
      const controllers = Array.from({ length: 80 }, () => new AbortController())
      const ended = Promise.allSettled(controllers.map(({ signal }) => locks.lock(name, { signal })))
      await length().toBe(Math.min(80, enqueued) + 1)
      const last = locks.lock(name)
      await length().toBe(Math.min(81, enqueued) + 1)

      for (const controller of controllers) controller.abort('no longer')
      expect(new Set((await ended).map(({ reason }) => reason))).toEqual(new Set(['no longer']))
      await length().toBe(2)
      await held.close()
      expect((await last).isHeld()).toBe(true)
    })

    it('keeps readers waiting for a writer that is far ahead of them', async () => {
      const { engine } = await openSession()
      const queue = randomUUID()
      const enqueue = async (label) => {
        const entry = entryOf(randomBytes(8).toString('hex'), label)
        return statusOf((await engine.enqueue(queue, entry)).entries, entry.id).state
      }
      const enqueueReaders = async () => new Set(await Promise.all(Array(120).fill('shared').map(enqueue)))
      expect(await enqueueReaders()).toEqual(new Set(['held']))
      expect(await enqueue('exclusive')).toBe('waiting')
      expect(await enqueueReaders()).toEqual(new Set(['waiting']))
    })

    it('shows each entry the status that the whole queue gives it', async () => {
      const random = seededRandom(firstSeed)
      const { engine } = await openSession()
      const isHeld = (entries, { id }) => statusOf(entries, id).state === 'held'
      for (const labels of [
        ['exclusive', 'shared'],
        ['exclusive', ...Array(15).fill('shared')],
        ['permit10'],
      ]) {
        const [queue, whole] = [randomUUID(), []]
        for (let step = 0; step < Math.max(50, 200 * effort); step++) {
          const context = `seed ${firstSeed}, ${labels.at(-1)}, step ${step}`
          const entry = entryOf(randomBytes(8).toString('hex'), pick(random, labels))
          const isTry = below(random, 8) === 0
          const { entries } = await engine.enqueue(queue, entry, { isTry })
          const isRefused = isTry && refusesTryLock(whole, entry)
          if (!isRefused) whole.push(entry)
          expect([refusesTryLock(entries, entry), isHeld(entries, entry)], context).toEqual([
            isRefused,
            isHeld(whole, entry),
          ])

          if (below(random, 6) === 0)
            await engine.dequeue(queue, ...whole.splice(below(random, whole.length), 1))
          if (whole.length === 0 || engine.viewOf === undefined) continue
          const asked = pick(random, whole)
          const view = await engine.viewOf(queue, asked, new AbortController().signal)
          const idsOf = ({ behind, ...status }) => ({ ...status, behind: behind?.map(({ id }) => id) })
          expect(idsOf(statusOf(view.entries, asked.id)), context).toEqual(idsOf(statusOf(whole, asked.id)))
        }
      }
    })
  })
}
