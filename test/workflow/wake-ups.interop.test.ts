// With this `pollMs`, a test would time out if only the poll found the work of another process.
import { expect, it, onTestFinished, vi } from 'vitest'
import { openWorkflows } from '../../src/workflow/index.ts'
import { WakeUps } from '../../src/workflow/worker/wake-ups.ts'
import { repeatsInDeepRun } from '../effort.ts'
import { namedWait } from '../named-wait.ts'
import { closing, openShop } from '../sql/clients/databases.ts'
import { openDatabase } from './faults/databases.ts'
import { pgBouncerUrl } from './faults/deployments.ts'
import { latch } from './setup.ts'

const pollMs = 60_000

/** A worker without the quick poll, and a starter, on PostgreSQL. */
async function openListening(name) {
  const quick = vi.spyOn(WakeUps.prototype, 'active').mockImplementation(() => {})
  onTestFinished(() => quick.mockRestore())
  const shop = await openShop(name, 'postgres')
  const worker = await closing(openWorkflows((await shop.another()).client, { pollMs }))
  const starter = await closing(openWorkflows(shop.client, { pollMs, concurrency: 0 }))
  const define = (run) => worker.define('order', run) && starter.handle('order')

  const listening = async () => {
    const notified = vi.spyOn(WakeUps.prototype, 'notified')
    await expect
      .poll(async () => (await shop.query(`notify fenbu_workflow, 'test'`)) && notified.mock.calls.length)
      .toBeGreaterThan(0)
    notified.mockRestore()
  }
  return { ...shop, starter, define, listening }
}

it.each(['driver', 'prisma', 'drizzlePostgresJs', ...repeatsInDeepRun('knex', 'sequelize', 'typeorm')])(
  'with %s on PostgreSQL, a start, a signal and a start in a transaction notify the worker',
  async (name) => {
    const { define, listening, transaction } = await openListening(name)
    const order = define((flow, waits) => (waits ? flow.waitFor('paid') : 'free'))
    await listening()

    await order.start(1, true)
    await expect.poll(async () => (await order.status(1)).state).toBe('waiting')
    await order.signal(1, 'paid', 5)
    expect(await namedWait('the signalled run', order.result(1))).toBe(5)

    await transaction((tx) => order.start(2, false, { tx }))
    expect(await namedWait('the committed run', order.result(2))).toBe('free')
  },
)

it('a worker listens again on a new connection, and a starter notifies before it closes', async () => {
  const { define, listening, query, starter } = await openListening('driver')
  const begun = latch()
  const order = define(({ id }) => id === '2' && begun.resolve())
  await listening()
  const listeners = `select pid from pg_stat_activity where datname = current_database() and query like 'listen%'`
  const [{ pid }] = await query(listeners)
  await query(`select pg_terminate_backend(${pid})`)
  await expect.poll(() => query(listeners)).toEqual([{ pid: expect.toSatisfy((next) => next !== pid) }])

  await order.start(1)
  await order.start(2)
  await starter.close()
  await namedWait('the last run', begun)
})

it("a start sends no NOTIFY in the application's transaction", async () => {
  const { define, transaction } = await openListening('driver')
  const order = define(() => {})
  await transaction(async (tx) => {
    const sent = vi.spyOn(tx, 'query')
    await order.start(1, undefined, { tx })
    expect(sent.mock.calls.map(([{ text }]) => text)).toEqual([expect.not.stringContaining('notify')])
    sent.mockRestore()
  })
})

it.each([
  ['MySQL', async () => (await openShop('driver', 'mysql')).url],
  ['PostgreSQL behind PgBouncer', () => pgBouncerUrl(3)],
])('on %s, a worker with recent work finds a start and a signal by its quick poll', async (_, urlOf) => {
  const url = await urlOf()
  const open = async (options) => closing(openWorkflows((await closing(openDatabase(url))).client, options))
  const worker = await open({ pollMs })
  const order = (await open({ pollMs, concurrency: 0 })).handle('order')
  await order.start(1, false)
  worker.define('order', (flow, waits) => waits && flow.waitFor('paid'))
  await order.result(1)

  await order.start(2, true)
  await expect.poll(async () => (await order.status(2)).state).toBe('waiting')
  await order.signal(2, 'paid', 5)
  expect(await namedWait('the signalled run', order.result(2))).toBe(5)
})
