// Applications that have no engine but PostgreSQL, behind PgBouncer in transaction mode, and RabbitMQ.
import { randomUUID } from 'node:crypto'
import pg from 'pg'
import { afterAll, beforeAll, expect, it, onTestFinished, vi } from 'vitest'
import { connect } from '../../src/index.ts'
import { Inspector } from '../../src/tools/inspect/index.ts'
import { startRealPgBouncer } from '../interop/real-pgbouncer.ts'
import { sharedPostgres, sharedRabbitMq } from '../interop/shared-engines.ts'
import { EXIT, fenbu } from '../tools/cli/command-line.ts'

const PATIENT = { timeoutMs: 60_000 }
const until = (check) => vi.waitUntil(check, { timeout: 60_000, interval: 10 })

let pooler: { url: string; stop(): Promise<void> }
let targets: { registry: string; mq: string }
beforeAll(async () => {
  pooler = await startRealPgBouncer((await sharedPostgres()).url)
  targets = { registry: pooler.url, mq: (await sharedRabbitMq()).url }
})
afterAll(() => pooler.stop())

async function open(options = {}) {
  const app = await connect(targets, { ...PATIENT, ...options })
  onTestFinished(() => app.close())
  return app
}

it('has RPC, locks, leaders, ids, sessions, sagas and an outbox', async () => {
  const orders = new pg.Pool({ connectionString: pooler.url })
  onTestFinished(() => orders.end())
  await orders.query('create table orders (id text)')
  const topic = `order.placed.${randomUUID()}`
  const shop = await open({ transactions: { log: pooler.url, databases: { orders }, topics: [topic] } })
  const warehouse = await open()

  let pieces = 2
  await warehouse.provide('stock', { change: (by) => (pieces += by) })
  const stock = shop.service('stock', PATIENT)
  expect(await stock.change(0)).toBe(2)

  await shop.locks.lead('report', async () => {
    const rival = warehouse.locks.lead('report', async () => {}, { timeoutMs: 100 })
    await expect(rival).rejects.toMatchObject({ code: 'LOCK_TIMEOUT' })
  })
  const lease = await warehouse.lock('sku')
  await expect(shop.lock('sku', { timeoutMs: 100 })).rejects.toMatchObject({ code: 'LOCK_TIMEOUT' })
  await lease.close()

  const [one, other] = [await shop.ids('order'), await warehouse.ids('order')]
  expect(one.inspect(one.next()).worker).not.toBe(other.inspect(other.next()).worker)
  const numbers = await Promise.all([shop, warehouse].map((app) => app.idSources.segment('invoice').take()))
  expect(numbers[0]).not.toBe(numbers[1])

  const session = await (await shop.sessions({ namespace: 'shop' })).create({ userId: 'ada' })
  expect((await (await warehouse.sessions({ namespace: 'shop' })).load(session.id)).data).toEqual({
    userId: 'ada',
  })

  const delivered = []
  await warehouse.topic(topic).subscribe('delivery', (event) => void delivered.push(event))
  const takeOne = shop.transactions.step('take one', {
    action: () => stock.change(-1),
    cancel: () => stock.change(1),
  })
  const buy = (id, pay) =>
    shop.transaction(async (tx) => {
      await tx.call(takeOne, id)
      await (await tx.use(orders)).query('insert into orders values ($1)', [id])
      await tx.publish(shop.topic(topic), { id })
      pay()
    })
  const unpaid = buy('unpaid', () => {
    throw new Error('no money')
  })
  await expect(unpaid).rejects.toThrow('no money')
  await buy('paid', () => {})
  await until(() => delivered.length > 0)
  expect({ pieces, delivered }).toEqual({ pieces: 1, delivered: [{ id: 'paid' }] })
  expect((await orders.query('select id from orders')).rows).toEqual([{ id: 'paid' }])

  const inspector = new Inspector({
    urls: { registry: [pooler.url] },
    databases: {},
    outboxes: [],
    ...PATIENT,
  })
  onTestFinished(() => inspector.close())
  expect(await inspector.services()).toMatchObject([{ name: 'stock', up: 1 }])
  expect([shop.status.notes, warehouse.status.notes]).toEqual([[], []])
})

it('applies local limits, and says that stored rules and shared limits need another engine', async () => {
  const app = await open()
  await app.provide('sms', { send: () => 'sent' })
  const limit = { type: 'token-bucket', perSecond: 0.001 }

  const local = app.service('sms', { ...PATIENT, limit })
  await local.send()
  await expect(local.send()).rejects.toMatchObject({ code: 'GOVERNANCE_LIMITED' })

  const shared = { name: 'sms', whenStoreDown: 'allow' }
  expect(() => app.service('sms', { limit: { ...limit, shared } })).toThrow('shared limit sms has no store')
  await expect(connect({ ...targets, limits: pooler.url })).rejects.toMatchObject({
    code: 'ENGINE_WRONG_ROLE',
  })

  const { exitCode, stderr } = await fenbu('rules', 'get', '--url', pooler.url)
  expect(exitCode).not.toBe(EXIT.OK)
  expect(stderr).toContain('cannot store rules; keep them in a file with rulesFromFile')
})

// The consumer learns of the successor only at its next poll, and has no other instance to call until then.
it('loses no call when the only provider stops as soon as its successor has registered', async () => {
  const start = async (generation) => {
    const app = await open()
    return { app, provided: await app.provide('echo', { who: () => generation }) }
  }
  let running = await start(0)
  const echo = (await open()).service('echo', PATIENT)
  const load = { last: await echo.who(), failures: [], isOver: false }
  const caller = (async () => {
    while (!load.isOver)
      load.last = await echo.who().catch((error) => {
        load.failures.push(error)
        load.isOver = true
      })
  })()

  const stops = [({ app }) => app.close(), ({ provided }) => provided.withdraw()]
  for (const [index, stop] of stops.entries()) {
    const successor = await start(index + 1)
    await stop(running)
    running = successor
    await until(() => load.isOver || load.last === index + 1)
  }
  load.isOver = true
  await caller
  expect(load.failures).toEqual([])
})
