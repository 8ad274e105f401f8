import { randomUUID } from 'node:crypto'
import { once } from 'node:events'
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createPool, type Pool } from 'mysql2/promise'
import { afterAll, afterEach, beforeAll, expect, it } from 'vitest'
import { createProvider } from '../../examples/tickets/mock/provider.js'
import { sharedMariaDb, sharedRedis } from '../interop/shared-engines.ts'
import { Customer } from './customer.ts'
import { buildExample, Deployment } from './deployment.ts'

const ROLES = ['orders', 'worker', 'gateway']
const PASSWORD = 'analytical'
const WEBHOOK_TOKEN = randomUUID()
const WEBHOOK_HEADERS = { authorization: `Bearer ${WEBHOOK_TOKEN}` }
const CUSTOMERS = 8
const LONG = { timeout: 120_000, interval: 100 }

/**
 * Operates examples/tickets, and audits its database and the provider's records. With `withFaults`, two instances of each
 * process also go through a rolling deploy and kills.
 */
export function testTickets({ withFaults }) {
  const folder = mkdtempSync(join(tmpdir(), 'fenbu-tickets-'))
  const finished = new AbortController()
  const provider = createProvider({ deliver, beforeAnswer })
  /** The paths whose requests take effect at the provider but get no answer, and those that have had such a request. */
  const silence = { paths: [], reached: new Set() }
  /** The outcome that a status stream has reported for each accepted order. */
  const outcomes = new Map()
  let pool: Pool
  let deployment: Deployment
  let customers: Customer[]

  beforeAll(async () => {
    const [mysql, redis] = await Promise.all([sharedMariaDb(), sharedRedis()])
    pool = createPool(mysql.url)
    await once(provider.server.listen(0, '127.0.0.1'), 'listening')
    deployment = new Deployment(await buildExample(folder), {
      FENBU_URL: redis.url,
      DATABASE_URL: mysql.url,
      PROVIDER_URL: `http://127.0.0.1:${provider.server.address().port}`,
      REPORT_CRON: '* * * * * *',
      WEBHOOK_TOKEN,
    })

    // On a busy machine a call can exceed the default timeout of one second, and the test asserts nothing about speed.
    const rules = join(folder, 'rules.json')
    writeFileSync(rules, JSON.stringify({ format: 1, rules: [{ service: 'orders', timeoutMs: 60_000 }] }))
    await deployment.execute('node_modules/.bin/fenbu', 'rules', 'set', rules, '--url', redis.url)
    await deployment.execute('dist/create-tables.js')
    await Promise.all((withFaults ? [...ROLES, ...ROLES] : ROLES).map((role) => deployment.start(role)))

    customers = await Promise.all(Array.from({ length: CUSTOMERS }, (_, at) => logIn(`customer${at}`)))
  })

  afterEach(({ task }) => {
    if (task.result?.state !== 'fail') return
    for (const { role, output } of deployment.instances) console.log(`${role}:\n${output.slice(-3_000)}`)
  })

  afterAll(async () => {
    finished.abort()
    provider.server.close().closeAllConnections()
    await deployment?.close()
    await pool?.end()
    rmSync(folder, { recursive: true, force: true })
  })

  it('sets no option for safety', () => {
    const source = readdirSync('examples/tickets/src').map((name) =>
      readFileSync(`examples/tickets/src/${name}`, 'utf8'),
    )
    expect(source.join('\n')).not.toMatch(
      /declarePoolReserve|leaseClient|leaseMs|exhausted|retentionMs|batchSize|catchUpMs|timeoutMs|idempotent|bulkhead|keysMax|delayMs/i,
    )
  })

  it('serves probes and metrics in every process', async () => {
    for (const { role, ADMIN_PORT } of ROLES.flatMap((each) => deployment.running(each))) {
      expect((await fetch(`http://127.0.0.1:${ADMIN_PORT}/health/ready`)).status, role).toBe(200)
      const metrics = await fetch(`http://127.0.0.1:${ADMIN_PORT}/metrics`)
      expect(await metrics.text(), role).toContain('fenbu_workflow_')
    }
  })

  it('allows a user five wrong passwords over all gateways', async () => {
    const guesser = new Customer(deployment, 'ada', finished.signal)
    let wrong = 0
    while (wrong <= 5 && (await guesser.logIn('guess')).status === 401) wrong++

    // An attempt that has timed out on a busy machine may have been counted.
    expect(wrong).toBeLessThanOrEqual(5)
    expect(wrong + guesser.failures.length).toBeGreaterThanOrEqual(5)
    const { status, headers } = await guesser.logIn(PASSWORD)
    expect(status).toBe(429)
    expect(Number(headers['retry-after'])).toBeGreaterThan(0)
  })

  if (withFaults) {
    it('fails no request in a rolling deploy with open status streams', async () => {
      // These orders wait for their webhooks, so their streams are open on both gateways throughout the deploy.
      const watchers = await Promise.all([logIn('watcher0'), logIn('watcher1')])
      const waiting = []
      for (const watcher of watchers) waiting.push((await watcher.buy(await addSeat(), 'late')).body.id)
      const watching = Promise.all(
        watchers.map((watcher, at) => expectOutcome(watcher, waiting[at], 'completed')),
      )
      await expect.poll(() => watchers.map(({ streams }) => streams), LONG).toEqual([1, 1])
      const everyone = [...customers, ...watchers]
      for (const customer of everyone) customer.failures = []

      await withTraffic(async () => {
        const old = ROLES.map((role) => deployment.running(role))
        for (const at of [0, 1]) {
          await Promise.all(ROLES.map((role) => deployment.start(role)))
          expect(await Promise.all(old.map((pair) => deployment.stop(pair[at])))).toEqual([0, 0, 0])
        }
      })
      await expect
        .poll(() => charges().map(({ order }) => order), LONG)
        .toEqual(expect.arrayContaining(waiting))
      for (const order of waiting)
        await watchers[0].ask('/webhook', { order, outcome: 'captured' }, WEBHOOK_HEADERS)
      await watching

      expect(everyone.flatMap(({ failures }) => failures)).toEqual([])
      for (const { streams } of watchers) expect(streams).toBeGreaterThan(1)
      await audit()
    })

    it('finishes every order after kill -9 of a gateway, an order service and both workers', async () => {
      await withTraffic(async () => {
        // The workers die after a mail and a charge have taken effect, and before they know of it.
        for (const path of ['/mails', '/charges']) {
          silence.paths.push(path)
          await expect.poll(() => silence.reached.has(path), LONG).toBe(true)
        }
        const victims = [deployment.running('gateway')[0], deployment.running('orders')[0]]
        victims.push(...deployment.running('worker'))
        await Promise.all(victims.map((victim) => deployment.kill(victim)))
        silence.paths = []

        // This skips the 30 s of the leases. A new worker waits no longer for an owner whose lease has expired an hour ago.
        const expired = await sql(
          'update fenbu_workflow set due_ms = due_ms - 3600000 where owner is not null',
        )
        expect(expired.affectedRows).toBeGreaterThan(0)
        await Promise.all(victims.map(({ role }) => deployment.start(role)))
        await expect.poll(() => charges('refunded').length, LONG).toBeGreaterThan(0)
      })

      await audit()
      expect(provider.records.failures / provider.records.requests).toBeCloseTo(1 / 3, 1)
    })
  }

  it('answers each refusal with its status', async () => {
    const [buyer, other] = customers
    const stranger = new Customer(deployment, 'stranger', finished.signal)
    const { id } = (await buyer.buy('A1', 'visa', 'first')).body
    const refusal = (status, code) => ({ status, body: { code } })

    expect(await stranger.buy('A2', 'visa')).toMatchObject(refusal(401, 'TICKETS_NOT_LOGGED_IN'))
    expect(await other.buy('A1', 'visa', 'first')).toMatchObject(refusal(409, 'TICKETS_SEAT_UNAVAILABLE'))
    expect(await buyer.buy('A2', 'visa', 'first')).toMatchObject(refusal(409, 'TX_KEY_REUSED'))
    expect(await buyer.buy('A2', 'visa', '')).toMatchObject(refusal(400, 'RPC_INPUT_INVALID'))
    expect(await buyer.buy(7, 'visa')).toMatchObject(refusal(400, 'TICKETS_BAD_REQUEST'))
    expect(await other.ask(`/orders/${id}/events`)).toMatchObject(refusal(404, 'TICKETS_NO_ORDER'))
    expect(await other.ask('/webhook', { order: id, outcome: 'captured' })).toMatchObject({ status: 401 })

    await expectOutcome(buyer, id, 'completed')
    expect((await buyer.ask(`/orders/${id}`)).body).toEqual({ id, seat: 'A1', cents: 4_200, state: 'paid' })
    await audit()
  })

  /** The kinds of visit. Each ends when its status stream has reported the outcome. */
  const VISITS = [
    async function clicksTwice(customer) {
      const seat = await addSeat()
      const key = randomUUID()
      const [first, second] = await Promise.all([1, 2].map(() => customer.buy(seat, 'visa', key)))
      expect([first, second]).toMatchObject([{ status: 202 }, { status: 202, body: first.body }])
      await expectOutcome(customer, first.body.id, 'completed')
    },
    async function competes(customer) {
      const seat = await addSeat()
      const buyers = [customer, customers.find((other) => other !== customer)]
      const answers = await Promise.all(buyers.map((buyer) => buyer.buy(seat, 'visa')))
      expect(answers.map(({ status }) => status).sort()).toEqual([202, 409])
      const winner = answers.findIndex(({ status }) => status === 202)
      await expectOutcome(buyers[winner], answers[winner].body.id, 'completed')
    },
    async function needsAnotherCard(customer) {
      const seat = await addSeat()
      await expectOutcome(customer, (await customer.buy(seat, 'declined')).body.id, 'failed')
      await expectOutcome(customer, (await customer.buy(seat, 'visa')).body.id, 'completed')
    },
    async function missesTheDeadline(customer) {
      await expectOutcome(customer, (await customer.buy(await addSeat(3), 'late')).body.id, 'cancelled')
    },
  ]

  /** Runs `events` while all customers keep buying, and then waits for their last visits. */
  async function withTraffic(events) {
    let isOver = false
    const visits = customers.map(async (customer, first) => {
      for (let at = first; !isOver; at++) await VISITS[at % VISITS.length](customer)
    })
    await Promise.all([...visits, events().finally(() => (isOver = true))])
  }

  async function audit() {
    const unfinished = `select cast(id as char) as id, cast(state as char) as state from fenbu_workflow
    where name <> 'sales report' and state in ('live', 'stuck')`
    await expect.poll(() => sql(unfinished), LONG).toEqual([])

    // The database has exactly the orders that customers were given, in the states that they were told.
    const orders = await sql('select id, seat, cents, state from orders')
    const told = [...outcomes].map(([id, outcome]) => [id, outcome === 'completed' ? 'paid' : 'released'])
    expect(new Map(orders.map(({ id, state }) => [id, state]))).toEqual(new Map(told))

    // No seat is sold twice or left held.
    const paid = orders.filter(({ state }) => state === 'paid')
    const taken = await sql('select id, order_id from seats where order_id is not null')
    const sorted = (rows, line) => rows.map(line).sort()
    expect(sorted(taken, (seat) => `${seat.order_id} ${seat.id}`)).toEqual(
      sorted(paid, (order) => `${order.id} ${order.seat}`),
    )

    // No order is charged twice, and the provider keeps the money of the paid orders only.
    expect(new Set(charges().map(({ order }) => order)).size).toBe(charges().length)
    expect(sorted(charges('captured'), (charge) => `${charge.order} ${charge.cents}`)).toEqual(
      sorted(paid, (order) => `${order.id} ${order.cents}`),
    )
    expect(sorted(provider.records.mails, ({ order }) => order)).toEqual(sorted(paid, ({ id }) => id))

    // The schedule still runs, and has repeated no tick. Its table has no unique key.
    const ticks = async () => (await sql('select count(*) as ticks from reports'))[0].ticks
    await expect.poll(ticks, LONG).toBeGreaterThan(await ticks())
    expect(await sql('select at from reports group by at having count(*) > 1')).toEqual([])
  }

  async function expectOutcome(customer, order, expected) {
    outcomes.set(order, await customer.follow(order))
    expect(outcomes.get(order), order).toBe(expected)
  }

  async function logIn(name) {
    await sql(`insert into users select ?, password_hash from users where name = 'ada'`, name)
    const customer = new Customer(deployment, name, finished.signal)
    expect((await customer.logIn(PASSWORD)).status).toBe(204)
    return customer
  }

  async function addSeat(holdSeconds = 900) {
    const id = randomUUID()
    await sql('insert into seats (id, cents, hold_seconds) values (?, 2500, ?)', id, holdSeconds)
    return id
  }

  function charges(state) {
    return provider.records.charges.filter((charge) => state === undefined || charge.state === state)
  }

  async function deliver(payment) {
    const response = await deployment.send('/webhook', { body: payment, headers: WEBHOOK_HEADERS })
    await response.toArray()
    return response.statusCode
  }

  async function beforeAnswer(path) {
    if (!silence.paths.includes(path)) return
    silence.reached.add(path)
    await new Promise(() => {})
  }

  async function sql(statement, ...values) {
    return (await pool.query(statement, values))[0]
  }
}
