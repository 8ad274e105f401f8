// A day in production: examples/nestjs under load, through planned events and failures. See docs/internals/verification.md.
import { execFile } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import { mkdirSync, rmSync, writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { promisify } from 'node:util'
import { expect } from 'vitest'
import { seededRandom } from '../../sim/simulator/index.ts'
import { freePort } from '../free-port.ts'
import { allProblems, requestProblems, TRACE, traceProblems } from './checks.ts'
import { Clients } from './clients.ts'
import { Deployment, REPLICAS } from './deployment.ts'
import { type Engines, type Hosting, type Store, startEngines } from './engines.ts'
import { type DayEvent, DEPLOY } from './events.ts'
import { waitForBulkEvents } from './hosted/checks.ts'
import { provision } from './hosted/provision.ts'
import { Journal } from './journal.ts'
import { type OpenOrder, placeOpenOrder } from './open-orders.ts'
import { NEXT_MIGRATION, type Releases, runFenbu } from './releases.ts'
import { neverPays, paysLate, STOCK } from './visits.ts'
import { WAIT_MS, waitFor } from './wait-for.ts'

const ORDERS_AFTER_EVENT = 100

/** The timeout of a test that runs a day. Each wait has a shorter one, whose error names it. */
export const DAY_MS = 3_600_000

export interface Day {
  readonly releases: Releases
  readonly engines: Engines
  readonly deployment: Deployment
  readonly clients: Clients
  readonly journal: Journal
  readonly openOrders: OpenOrder[]
  /** The directory of the logs. */
  readonly output: string
  readonly spansFile: string
  readonly ticksFile: string
}

/**
 * Starts the engines and the application. The workers' output and the spans stay in `.fenbu/production/NAME`. `onEnd` gets
 * the functions that stop everything, and must call them in reverse order.
 */
export async function startDay(
  name: string,
  releases: Releases,
  hosting: Hosting,
  store: Store,
  onEnd,
): Promise<Day> {
  const own = (part) => {
    onEnd(() => (part.close ? part.close() : part.stop()))
    return part
  }
  const output = resolve('.fenbu/production', name)
  rmSync(output, { recursive: true, force: true })
  mkdirSync(output, { recursive: true })

  const engines = await startEngines(own, hosting, store)
  const port = await freePort()
  const spansFile = join(output, 'spans.jsonl')
  const ticksFile = join(output, 'ticks.jsonl')
  writeFileSync(ticksFile, '')
  const env = { ...engines.env, PORT: String(port), SPANS_FILE: spansFile, TICKS_FILE: ticksFile }
  const envOf = (service: string) => ({ ...env, FENBU_MQ_URL: engines.broker.urls[service] })

  await promisify(execFile)(process.execPath, [join(releases.current, 'create-tables.js')], {
    env: engines.ownerEnv,
  })
  await engines.sql('orders', NEXT_MIGRATION)
  await engines.sql('stock', 'truncate items')
  await engines.sql('stock', 'insert into items select key, value::int from json_each_text($1)', [STOCK])

  const journal = new Journal()
  const clients = own(new Clients(port, journal, hosting))
  const deployment = own(new Deployment(releases.current, envOf, join(output, 'workers.log')))
  const day = {
    releases,
    engines,
    deployment,
    clients,
    journal,
    openOrders: [],
    output,
    spansFile,
    ticksFile,
  }
  if (hosting === 'hosted') await provision(day)
  await Promise.all(REPLICAS.map((replica) => deployment.start(replica)))
  return day
}

/** Runs the events under load, lets the application finish its work, stops it, and expects that every check passes. */
export async function operate(day: Day, seed: number, events: readonly DayEvent[]): Promise<void> {
  const { clients, deployment, journal } = day
  const random = seededRandom(seed)
  journal.load.startMs = Date.now()
  clients.start(seed)
  await Promise.all([
    recovery(day),
    placeTracedOrder(day),
    placeOpenOrder(day, 1),
    leaveUnpaid(day, random),
    expectGuard(day),
  ])

  const report = []
  for (const event of events) report.push(await goThrough(day, event, random))
  console.log(`Seed ${seed}, ${journal.acknowledged.size} orders:\n${report.join('\n')}`)

  deployment.log('== the end')
  journal.load.endMs = Date.now()
  await clients.stop()
  for (const { customer, id } of day.openOrders) await customer.pay(id, [202])
  expect(requestProblems(day)).toEqual([])
  if (journal.bulkEvents > 0) await waitForBulkEvents(day)
  await expect.poll(() => allProblems(day), { timeout: WAIT_MS, interval: 500 }).toEqual([])

  // The broker counts the messages that a consumer holds only after that consumer has gone.
  await deployment.signal('SIGTERM')
  expect(await allProblems(day)).toEqual([])
  await expectEveryCase(day)
}

/** Makes the two rarest cases occur in the running release, whichever visits the clients choose. */
async function leaveUnpaid({ clients }: Day, random): Promise<void> {
  for (const visit of [neverPays, paysLate]) {
    const customer = clients.customer(`unpaid-${randomUUID()}`)
    await customer.logIn()
    await visit(customer, random)
  }
}

/** The checks prove nothing about a case that has not occurred. */
async function expectEveryCase({ engines, journal }: Day): Promise<void> {
  const cases = await engines.sql(
    'orders',
    `select name || ' ' || version || ' ' || case when id = any($1) then 'paid late' else outcome end as name, count(*)
     from fenbu_workflow where state = 'done' and name in ('payment', 'report') group by 1`,
    [[...journal.paidLate]],
  )
  console.log(
    cases
      .map(({ name, count }) => `${name}: ${count}`)
      .toSorted()
      .join(', '),
  )

  const payments = [1, 2].flatMap((version) =>
    ['completed', 'failed', 'paid late'].map((end) => `payment ${version} ${end}`),
  )
  expect(cases.map(({ name }) => name).toSorted()).toEqual([...payments, 'report 1 completed'])
}

/** Runs an event, waits for the recovery, and returns a line with the times. */
async function goThrough(day: Day, event: DayEvent, random): Promise<string> {
  const { clients, deployment, journal } = day
  const start = performance.now()
  const secondsUntil = (time: number) => `${((time - start) / 1_000).toFixed(1)} s`
  const startMs = Date.now()
  const earlierFailures = journal.failures.length

  deployment.log(`== ${event.name}`)
  journal.period = event
  clients.peak = 0
  await event.run(day, random)
  const end = performance.now()
  await Promise.all([recovery(day), event === DEPLOY && leaveUnpaid(day, random)])
  if (event.stopsDatabase) journal.outages.push({ startMs, endMs: Date.now() })
  journal.period = { name: `the time after ${event.name}`, mayFailRequests: false }

  const failures = journal.failures.length - earlierFailures
  const failed =
    failures === 0
      ? 'no request failed'
      : `${failures} requests failed, the last after ${secondsUntil(journal.lastFailureAt)}`
  const line = `${event.name}: over after ${secondsUntil(end)}, recovered after ${secondsUntil(performance.now())}; up to ${clients.peak} clients at once; ${failed}`
  deployment.log(`== ${line}`)
  expect(requestProblems(day)).toEqual([])
  await event.afterRecovery?.(day)
  return line
}

/** Waits until 100 new orders have succeeded with no failed request in between, and every older request has its answer. */
export function recovery({ clients, journal }: Day, timeoutMs = WAIT_MS): Promise<void> {
  const start = performance.now()
  const hasRecovered = (): boolean => {
    const since = Math.max(start, journal.lastFailureAt)
    const orders = [...journal.acknowledged.values()].filter(({ sentAt }) => sentAt > since)
    if (orders.length + journal.pending.size < ORDERS_AFTER_EVENT) clients.rush()
    return orders.length >= ORDERS_AFTER_EVENT && [...journal.pending].every(({ sentAt }) => sentAt > since)
  }
  return waitFor(`${ORDERS_AFTER_EVENT} orders after ${journal.period.name}`, hasRecovered, timeoutMs)
}

/** The stock service refuses a caller without the token, which finds it in the registry as the orders service does. */
async function expectGuard({ engines, releases }: Day): Promise<void> {
  const call = [
    'call',
    'stock',
    'putBack',
    '{"item":"keyboard","quantity":1}',
    '--url',
    engines.env.FENBU_URL,
  ]
  await expect(runFenbu(releases, ...call, '--timeout-ms', String(WAIT_MS))).rejects.toThrow('Forbidden')
}

/** Waits for the spans too, because those of a worker that is killed would be lost. */
async function placeTracedOrder(day: Day): Promise<void> {
  const customer = day.clients.customer('traced')
  await customer.logIn()
  customer.headers['traceparent'] = `00-${TRACE.traceId}-${TRACE.spanId}-01`
  const { body } = await customer.order({ item: 'keyboard', quantity: 1 }, [201])

  // The run continues the trace of its start, although the payment has none.
  delete customer.headers['traceparent']
  await customer.pay(body.id, [202])
  await expect.poll(() => traceProblems(day), { timeout: WAIT_MS }).toEqual([])
}
