import { randomUUID } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'
import type { INestApplication, INestApplicationContext } from '@nestjs/common'
import { Test } from '@nestjs/testing'
import type { App } from 'fenbu'
import { FENBU_APP } from 'fenbu/nestjs'
import request from 'supertest'
import { DataSource } from 'typeorm'
import type { Stock } from '../src/contract'
import { DeliveryModule } from '../src/delivery/delivery.module'
import { configure } from '../src/orders/configure'
import { OrdersModule } from '../src/orders/orders.module'
import { Item } from '../src/stock/item.entity'
import { StockModule } from '../src/stock/stock.module'

let stock: INestApplicationContext
let delivery: INestApplicationContext
let orders: INestApplication
let ada: ReturnType<typeof request.agent>

beforeAll(async () => {
  stock = await (await Test.createTestingModule({ imports: [StockModule] }).compile()).init()
  delivery = await (await Test.createTestingModule({ imports: [DeliveryModule] }).compile()).init()
  orders = (await Test.createTestingModule({ imports: [OrdersModule] }).compile()).createNestApplication()
  await configure(orders)
  await orders.listen(0, '127.0.0.1')
  ada = request.agent(await orders.getUrl())
  await ada.post('/login').send({ name: 'ada' }).expect(201)
})

afterAll(async () => {
  for (const app of [orders, delivery, stock]) await app.close()
})

const order = (item: string, key = randomUUID()) =>
  ada.post('/orders').set('Idempotency-Key', key).send({ item, quantity: 2 })

test('a repeated order takes its stock once, and is delivered', async () => {
  const key = randomUUID()
  const { body } = await order('keyboard', key).expect(201)
  await order('keyboard', key).expect(201, body)
  expect(await stock.get(DataSource).manager.find(Item)).toEqual([{ name: 'keyboard', pieces: 98 }])

  while ((await ada.get(`/orders/${body.id}`).expect(200)).body.trackingNumber === null) await sleep(20)
})

test("the stock service's NotFoundException reaches the client", () => order('unicorn').expect(404))

test('the guard of the stock service refuses a caller without the token', async () => {
  const stranger = delivery.get<App>(FENBU_APP).service<Stock>('stock')
  await expect(stranger.putBack({ item: 'keyboard', quantity: 1 })).rejects.toMatchObject({
    code: 'RPC_HTTP_EXCEPTION',
    details: { status: 403 },
  })
})

test('the service is ready', () => ada.get('/ready').expect(200))
