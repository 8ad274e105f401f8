import { randomUUID } from 'node:crypto'
import { Agent } from 'node:http'
import { setImmediate as nextTurn } from 'node:timers/promises'
import type { INestApplication, INestApplicationContext } from '@nestjs/common'
import { Test } from '@nestjs/testing'
import { type App, FenbuError } from 'fenbu'
import { FENBU_APP, FENBU_OUTBOX, FENBU_WORKFLOWS } from 'fenbu/nestjs'
import { startServer, type TestServer, type TestWorkflows, testWorkflows } from 'fenbu/testing'
import type { Outbox } from 'fenbu/transaction'
import request from 'supertest'
import { DataSource } from 'typeorm'
import type { Deliveries, Stock } from '../src/contract'
import { Courier } from '../src/delivery/courier'
import { DeliveryModule } from '../src/delivery/delivery.module'
import { configure } from '../src/orders/configure'
import { KeepAliveDrain } from '../src/orders/keep-alive-drain'
import { OrdersModule } from '../src/orders/orders.module'
import { PaymentsService } from '../src/orders/payments.service'
import { Report } from '../src/orders/report.entity'
import { Item } from '../src/stock/item.entity'
import { StockModule } from '../src/stock/stock.module'

const MINUTE_MS = 60_000
const DAY_MS = 24 * 60 * MINUTE_MS

let server: TestServer
let stock: INestApplicationContext
let delivery: INestApplicationContext
let orders: INestApplication
let workflows: TestWorkflows
let ada: ReturnType<typeof request.agent>

beforeAll(async () => {
  server = await startServer()
  process.env.FENBU_URL = server.url
  process.env.DECISION_LOG_URL = `${server.url}/shop`

  stock = await (await Test.createTestingModule({ imports: [StockModule] }).compile()).init()
  delivery = await (await Test.createTestingModule({ imports: [DeliveryModule] }).compile()).init()
  const module = await Test.createTestingModule({ imports: [OrdersModule] })
    .overrideProvider(FENBU_WORKFLOWS)
    .useFactory({ inject: [DataSource], factory: (source: DataSource) => testWorkflows(source) })
    .compile()
  workflows = module.get(FENBU_WORKFLOWS)
  orders = module.createNestApplication()
  await configure(orders)
  await orders.listen(0, '127.0.0.1')
  ada = request.agent(await orders.getUrl())
  await ada.post('/login').send({ name: 'ada' }).expect(201)
})

afterAll(async () => {
  for (const app of [orders, delivery, stock]) await app.close()
  await server.close()
})

const order = (item: string, key = randomUUID()) =>
  ada.post('/orders').set('Idempotency-Key', key).send({ item, quantity: 2 })
const pay = (id: string, paymentId: string) => ada.post(`/orders/${id}/payment`).send({ paymentId })
const show = async (id: string) => (await ada.get(`/orders/${id}`).expect(200)).body
const pieces = async () =>
  (await stock.get(DataSource).manager.findOneByOrFail(Item, { name: 'keyboard' })).pieces

test('a repeated order takes its stock once, and is delivered after its payment although the courier is busy', async () => {
  const busy = new Error('the courier is busy')
  jest.spyOn(delivery.get(Courier), 'book').mockRejectedValueOnce(busy).mockRejectedValueOnce(busy)
  const before = await pieces()
  const key = randomUUID()
  const { body } = await order('keyboard', key).expect(201)
  await order('keyboard', key).expect(201, body)
  await workflows.advance(14 * MINUTE_MS)
  expect(await show(body.id)).toMatchObject({ status: 'unpaid', trackingNumber: null })

  await pay(body.id, 'card-1').expect(202)
  await pay(body.id, 'card-1').expect(202)
  await pay(body.id, 'card-2').expect(409)
  await workflows.advance(2 * MINUTE_MS)
  expect(await show(body.id)).toMatchObject({ status: 'paid', paymentId: 'card-1' })
  expect(await pieces()).toBe(before - 2)

  // The event reaches the broker, and the booking is retried after 1 s and 10 s.
  await orders.get<Outbox<DataSource>>(FENBU_OUTBOX).flush()
  await server.settle({ skipMs: MINUTE_MS, timeoutMs: 30_000 })
  expect((await show(body.id)).trackingNumber).toMatch(/^parcel-/)
})

test('an unpaid order gives its stock back, and a late payment is refused', async () => {
  const before = await pieces()
  const { body } = await order('keyboard').expect(201)
  expect(await pieces()).toBe(before - 2)

  await workflows.advance(16 * MINUTE_MS)
  await pay(body.id, 'card-3').expect(410)
  expect(await show(body.id)).toMatchObject({ status: 'released', paymentId: null, trackingNumber: null })
  expect(await pieces()).toBe(before)
})

test('the customer sees the states of the payment as events', async () => {
  const { body } = await order('keyboard').expect(201)
  await workflows.advance(MINUTE_MS)

  let events = ''
  await ada
    .get(`/orders/${body.id}/payment`)
    .accept('text/event-stream')
    .buffer(true)
    .parse((stream, done) => {
      stream.once('data', () => pay(body.id, 'card-4').then())
      stream.on('data', (chunk) => (events += chunk)).on('end', () => done(null, events))
    })
    .expect(200)
  expect(events).toMatch(/^data: waiting\n\n.*data: completed\n\n$/s)
})

test('only a missing order ends an EventSource, which reconnects after a shutdown', async () => {
  await ada.get(`/orders/${randomUUID()}/payment`).expect(404)

  const { body } = await order('keyboard').expect(201)
  jest.spyOn(orders.get(PaymentsService), 'watch').mockImplementationOnce(() => {
    throw new FenbuError('WORKFLOW_CLOSED', 'not-executed', 'this process was closed')
  })
  await ada
    .get(`/orders/${body.id}/payment`)
    .expect('content-type', /^text\/event-stream/)
    .expect(200)
})

test('one report is written each night', async () => {
  const reports = orders.get(DataSource).getRepository(Report)
  await reports.clear()
  await workflows.advance(2 * DAY_MS)
  expect((await reports.find()).map(({ at }) => at.getUTCHours())).toEqual([3, 3])
})

test("the stock service's NotFoundException reaches the client", () => order('unicorn').expect(404))

test('the guard of the stock service refuses a caller without the token', async () => {
  const stranger = delivery.get<App>(FENBU_APP).service<Stock>('stock')
  await expect(stranger.putBack({ item: 'keyboard', quantity: 1 })).rejects.toMatchObject({
    code: 'RPC_HTTP_EXCEPTION',
    details: { status: 403 },
  })
})

/** Makes two calls while the only connection of the service's pool is taken. */
async function expectOneRefusal(service: INestApplicationContext, call: () => Promise<unknown>) {
  const runner = service.get(DataSource).createQueryRunner()
  await runner.connect()
  const calls = [call(), call()]
  await expect(Promise.race(calls).finally(() => runner.release())).rejects.toMatchObject({
    code: 'GOVERNANCE_BULKHEAD_FULL',
    message: expect.stringContaining('within 5000 ms'),
  })
  await Promise.any(calls)
}

test('a busy service refuses the call that its pool has no room for, and finishes the other', async () => {
  const app = orders.get<App>(FENBU_APP)
  const options = { timeoutMs: 50_000, retries: 0 }
  const metadata = { authorization: `Bearer ${process.env.STOCK_TOKEN}` }
  const stocks = app.service<Stock>('stock', { ...options, metadata })
  const deliveries = app.service<Deliveries>('delivery', options)
  await Promise.all([
    expectOneRefusal(stock, () => stocks.release(randomUUID(), { item: 'keyboard', quantity: 1 })),
    expectOneRefusal(delivery, () => deliveries.trackingNumberOf(randomUUID())),
  ])
})

test('a keep-alive connection gets one more response during the shutdown', async () => {
  const module = await Test.createTestingModule({ providers: [KeepAliveDrain] }).compile()
  const app = module.createNestApplication()
  await app.listen(0, '127.0.0.1')
  const client = request(await app.getUrl())
  const agent = new Agent({ keepAlive: true })
  await client.get('/').agent(agent).expect('Connection', 'keep-alive')

  const closed = app.close()
  await nextTurn()
  await client.get('/').agent(agent).expect('Connection', 'close')
  await closed
})

test('the service is ready', () => ada.get('/ready').expect(200))
