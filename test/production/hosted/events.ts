// The events that need hosted engines, and the order of all events in the long form.
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, vi } from 'vitest'
import { pick, type RandomSource } from '../../../sim/simulator/index.ts'
import type { Day } from '../day.ts'
import { REPLICAS } from '../deployment.ts'
import type { Store } from '../engines.ts'
import {
  CLUSTER_RESTART,
  type DayEvent,
  DEPLOY,
  FAILOVER,
  ROLLBACK,
  rollOut,
  rush,
  shuffled,
  WORKER_KILL,
} from '../events.ts'
import { WAIT_MS, waitFor } from '../wait-for.ts'
import { executionsOf, silentReports } from './checks.ts'

const BULK_EVENTS = 20_000
/** Longer than the leases of runs, sagas and events. */
const DATABASE_OUTAGE_MS = 40_000
const TABLE_LOCK_SECONDS = 5
const EVENTUALLY = { timeout: WAIT_MS, interval: 500 }

const NODE_RESTART: DayEvent = {
  name: 'kill -9 and a restart of a broker node',
  mayFailRequests: false,
  async run(day, random) {
    const node = pick(random, day.engines.broker.nodes)
    await rush(day, random)
    await node.kill()
    await node.start()
  },
}

const NODE_LOSS: DayEvent = {
  name: 'the loss of a broker node',
  mayFailRequests: false,
  async run(day, random) {
    const { nodes } = day.engines.broker
    const queues = JSON.parse(await nodes[0].control('list_queues', 'name', 'leader', '--formatter', 'json'))
    const { leader } = queues.find(({ name }) => name === 'order.paid:delivery')
    const victim = nodes.find(({ port }) => leader.includes(`-${port}@`))

    await rush(day, random)
    await victim.kill()
    nodes.splice(nodes.indexOf(victim), 1)
    await bookedDelivery(day, await placePaidOrder(day, 'after-the-loss'))
  },
}

const BROKER_OUTAGE: DayEvent = {
  name: 'an outage of the broker, with a restart of a publisher and a bulk job',
  mayFailRequests: false,
  async run(day, random) {
    const { deployment, engines, journal } = day
    await rush(day, random)
    await Promise.all(engines.broker.nodes.map((node) => node.kill()))

    const restartPublisher = async () =>
      deployment.signal('SIGTERM', await deployment.start(pick(random, REPLICAS), ['orders']))
    await Promise.all([
      restartPublisher(),
      deployment.runScript('bulk-job.cjs', 'orders', { EVENTS: String(BULK_EVENTS) }),
    ])
    journal.bulkEvents += BULK_EVENTS
    await expect
      .poll(async () => silentReports('broker', await deployment.problems()), EVENTUALLY)
      .toEqual([])

    // A node finishes its start only when it has a majority.
    await Promise.all(engines.broker.nodes.map((node) => node.start()))
  },
  afterRecovery: expectNoProblems,
}

const DATABASE_OUTAGE: DayEvent = {
  name: 'an outage of PostgreSQL',
  mayFailRequests: true,
  stopsDatabase: true,
  async run(day, random) {
    const { deployment, engines } = day
    const runningSince = (sinceMs: number) =>
      executionsOf(day).filter(({ startMs, endMs }) => startMs > sinceMs && endMs > Date.now())
    await waitFor('a recent start of the long job', () => runningSince(Date.now() - 20_000).length > 0)
    const { tick } = runningSince(0).at(-1)
    await rush(day, random)

    engines.postgres.disconnect()
    await sleep(DATABASE_OUTAGE_MS)
    const reports = await deployment.problems()
    expect.soft(runningSince(0), 'executions that have outlasted their lease').toEqual([])
    const endMs = Date.now()
    engines.postgres.reconnect()
    expect.soft(silentReports('database', reports)).toEqual([])

    // The check of overlaps proves nothing unless a tick starts again.
    await waitFor('a new start of the aborted job', () =>
      runningSince(endMs).some((each) => each.tick === tick),
    )
  },
  afterRecovery: expectNoProblems,
}

const TABLE_LOCK: DayEvent = {
  name: 'a migration that locks the table of orders',
  mayFailRequests: false,
  async run(day, random) {
    await rush(day, random)
    const migration = day.engines.sql(
      'orders',
      `alter table orders add column note text; select pg_sleep(${TABLE_LOCK_SECONDS})`,
    )
    const hasWaiters = async () => {
      day.clients.rush()
      const waiters = await day.engines.sql(
        'orders',
        `select from pg_locks where relation = 'orders'::regclass and not granted and mode <> 'AccessExclusiveLock'`,
      )
      return waiters.length > 0
    }
    await Promise.all([migration, waitFor('a statement that waits for the migration', hasWaiters)])
  },
}

const FIELD_DEPLOY: DayEvent = {
  name: 'a rolling deploy that adds a field to an event',
  mayFailRequests: false,
  async run(day, random) {
    // The events of the old release wait in the outbox until its last worker has gone.
    const { publisherLinks } = day.engines.broker
    for (const link of publisherLinks) link.refuseConnections()
    const older = await placePaidOrder(day, 'before-the-field')
    await rollOut(day, day.releases.withField, random)
    for (const link of publisherLinks) link.acceptConnections()

    expect(await bookedDelivery(day, older)).toMatchObject({ quantity: 0 })
    expect(await bookedDelivery(day, await placePaidOrder(day, 'after-the-field'))).toMatchObject({
      quantity: 3,
    })
  },
}

/** All events in a random order, except that each deploy builds on the one before it. */
export function allEvents(random: RandomSource, store: Store): DayEvent[] {
  const deploys = [FIELD_DEPLOY, DEPLOY, ROLLBACK]
  const others = [NODE_RESTART, NODE_LOSS, BROKER_OUTAGE, FAILOVER, DATABASE_OUTAGE, TABLE_LOCK, WORKER_KILL]
  if (store !== 'PostgreSQL') others.push(CLUSTER_RESTART)
  return shuffled([...deploys, ...others], random).map((event) =>
    others.includes(event) ? event : deploys.shift(),
  )
}

async function expectNoProblems({ deployment }: Day): Promise<void> {
  const problems = async () => (await deployment.problems()).flatMap((report) => Object.values(report).flat())
  await expect.poll(problems, EVENTUALLY).toEqual([])
}

/** Resolves with the id of the order, once its event is in the outbox. */
async function placePaidOrder({ clients }: Day, name: string): Promise<string> {
  const customer = clients.customer(name)
  await customer.logIn()
  const { body } = await customer.order({ item: 'lamp', quantity: 3 }, [201])
  await customer.pay(body.id, [202])
  await expect.poll(() => customer.statusOf(body.id), EVENTUALLY).toBe('paid')
  return body.id
}

function bookedDelivery({ engines }: Day, orderId: string) {
  const booked = 'select * from deliveries where "orderId" = $1 and "trackingNumber" is not null'
  return vi.waitUntil(async () => (await engines.sql('delivery', booked, [orderId]))[0], EVENTUALLY)
}
