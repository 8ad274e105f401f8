import { once } from 'node:events'
import { describe, expect, it, onTestFinished } from 'vitest'
import { below, seededRandom } from '../../../sim/simulator/random.ts'
import { firstSeed, repeatsInDeepRun } from '../../effort.ts'
import { firstValue } from '../../interop/postgres-failover.ts'
import { startRelay } from '../../platform/engines/relay.ts'
import { closing } from '../../sql/clients/databases.ts'
import { codeOf, latch } from '../setup.ts'
import { expectConsistent, openChecker } from './checker.ts'
import { openDatabase } from './databases.ts'
import { pgBouncerUrl, postgresUrl, serializableUrl, synchronousPair } from './deployments.ts'
import { openWorker, POLL_MS, placeOrder, untilWaiting } from './workload.ts'

const ENDINGS = ['paid', 'declined', 'unpaid', 'cancelled', 'paid late', 'cancelled late']
const CALLERS_PER_WORKER = 10
const ORDERS_PER_CALLER = 3
/** Long enough that a queue for the pool seldom causes a takeover or a timeout. */
const BUSY = { leaseMs: 2_000, timeoutMs: 60_000 }

it.each([
  ['with a pool of one', postgresUrl, 1],
  ['behind PgBouncer with two server connections', () => pgBouncerUrl(2), 10],
  ...repeatsInDeepRun(['with the default isolation level serializable', serializableUrl, 10]),
])('two workers with ten callers each finish all runs %s', async (_, newUrl, poolSize) => {
  const url = await newUrl()
  const checker = await openChecker(url)
  const workflows = [await define(url, poolSize, BUSY), await define(url, poolSize, BUSY)]

  await expectConsistent(checker, await placeOrders(workflows))
})

it('a failover to a synchronous standby loses nothing, and the lagging standby reports no run as missing', async () => {
  const pair = await synchronousPair()
  const checker = await openChecker(pair.url)
  const fulfil = await define(pair.url, 3, BUSY)
  const other = await define(pair.url, 3, BUSY)
  const caller = await define(pair.url, 1, { concurrency: 0 })

  // The standby shows an old version of one run, and lacks the other.
  const orders = [
    { id: 'stale', ending: 'paid' },
    { id: 'missing', ending: 'paid' },
  ]
  await fulfil.start('stale', orders[0])
  await untilWaiting(fulfil, 'stale')
  await pair.lag()
  await fulfil.signal('stale', 'paid', true)
  await fulfil.start('missing', orders[1])

  // Each caller has further orders when the first one finishes.
  const firstEnd = latch()
  const load = placeOrders([fulfil, other], firstEnd.resolve)
  await Promise.race([firstEnd, load])
  await pair.failOver()
  expect(await firstValue(pair.url, 'select array_agg(id) from fenbu_workflow')).toEqual(['stale'])
  await expect.poll(() => caller.status('stale')).toMatchObject({ state: 'waiting' })

  const refusal = { code: 'WORKFLOW_UNAVAILABLE', message: expect.stringContaining('read-only') }
  await expect(caller.status('missing')).rejects.toMatchObject(refusal)
  for (const order of orders) {
    await expect(caller.start(order.id, order)).rejects.toMatchObject(refusal)
    await expect(caller.signal(order.id, 'paid', true)).rejects.toMatchObject(refusal)
    await expect(caller.cancel(order.id)).rejects.toMatchObject(refusal)
  }

  // The cause of a timeout shows that the poll for results has reached the standby.
  const result = codeOf(caller.result('missing'))
  for (let cause = ''; !cause.includes('read-only'); ) {
    const error = await caller.result('missing', { timeoutMs: 2 * POLL_MS }).catch((thrown) => thrown)
    expect(error.code).toBe('WORKFLOW_TIMEOUT')
    cause = String(error.cause)
  }

  await pair.promote()
  await caller.signal('missing', 'paid', true)
  expect([await result, await codeOf(caller.result('stale'))]).toEqual(['succeeded', 'succeeded'])
  await expectConsistent(checker, { ...(await load), stale: 'completed', missing: 'completed' })
})

describe('when the connection goes silent under a running step', () => {
  /** Starts a run behind a relay, and holds its first step before the barrier until `proceed` resolves. */
  async function holdStep(pollMs = 60_000) {
    const url = await postgresUrl()
    const checker = await openChecker(url)
    const relay = await closing(startRelay(url))
    const calls = []
    const proceed = latch()
    const beforeReserve = (call) => {
      calls.push(call)
      return proceed
    }

    // Only renewals use the connection once the first poll, check and sweep are done, a second after the start.
    const database = await closing(openDatabase(relay.url, 1))
    const worker = await closing(openWorker(database, { pollMs, leaseMs: 4_500, beforeReserve }))
    onTestFinished(relay.dropConnections)
    const fulfil = worker.define()
    await fulfil.start('order', { id: 'order', ending: 'prepaid' })
    const revision = async () =>
      JSON.parse((await checker.query('select record from fenbu_workflow'))[0].record).revision
    await expect.poll(revision, { interval: POLL_MS }).toBeGreaterThan(2)

    return { url, checker, relay, database, worker, fulfil, calls, proceed, revision }
  }

  it('the worker renews its lease on a new connection, and runs the step once', async () => {
    const { checker, relay, fulfil, calls, proceed, revision } = await holdStep()

    // One renewal may have passed the relay already.
    relay.silenceConnections()
    const lastRevision = (await revision()) + 1
    await expect.poll(revision, { interval: POLL_MS }).toBeGreaterThan(lastRevision)
    proceed.resolve()
    await fulfil.result('order')

    expect(calls.map(({ signal }) => signal.aborted)).toEqual([false])
    await expectConsistent(checker, { order: 'completed' })
  })

  it('another worker takes over, the first reports the outage, and its late action has no effect', async () => {
    // The worker reports the outage once a poll has failed.
    const { url, checker, relay, database, worker, calls, proceed } = await holdStep(5_000)

    relay.silence()
    const successor = await define(url, 1)
    await successor.cancel('order')
    expect(await codeOf(successor.result('order'))).toBe('WORKFLOW_CANCELLED')
    await expect.poll(() => worker.workflows.problems.join()).toContain('runs cannot be claimed or stored')

    relay.acceptConnections()
    relay.dropConnections()
    await expect.poll(() => calls[0].signal.reason?.code).toBe('WORKFLOW_INTERRUPTED')

    // The action ignores its signal, and returns the connection when it has been to the barrier.
    proceed.resolve()
    await once(database.client, 'release')
    expect(await checker.query('select * from effect')).toEqual([])
    await expectConsistent(checker, { order: 'cancelled' })
  })
})

/** Opens a worker with a pool of its own, and returns its workflow. */
async function define(url: string, poolSize: number, options = {}) {
  const database = await closing(openDatabase(url, poolSize))
  return (await closing(openWorker(database, options))).define()
}

/** Runs concurrent callers with orders of every ending. Returns the expected outcomes. */
async function placeOrders(workflows, onEnd = () => {}) {
  const outcomes = {}
  const callers = Array.from({ length: CALLERS_PER_WORKER * workflows.length }, async (_, caller) => {
    const random = seededRandom(`${firstSeed}/${caller}`)
    for (let number = 0; number < ORDERS_PER_CALLER; number++) {
      const ending = ENDINGS[(caller + number) % ENDINGS.length]
      const order = { id: `${ending} ${caller}`, ending, delayMs: below(random, 3 * POLL_MS) }
      outcomes[order.id] = await placeOrder(workflows[caller % workflows.length], order)
      onEnd()
    }
  })
  await Promise.all(callers)
  return outcomes
}
