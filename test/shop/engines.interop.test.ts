import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { type RealPostgres, startRealPostgres } from '../interop/real-postgres.ts'
import { type RealRabbitMq, startRealRabbitMq } from '../interop/real-rabbitmq.ts'
import { type RealZooKeeper, startRealZooKeeper } from '../interop/real-zookeeper.ts'
import { describeAsyncOrders } from './async-orders.ts'
import { type OpenShop, openShop } from './open-shop.ts'
import { lastLine, runShop, shopFolder } from './shop-process.ts'
import { expectAuditPasses } from './stores.ts'

describe('the shop on a real RabbitMQ, ZooKeeper and PostgreSQL', () => {
  let rabbitMq: RealRabbitMq
  let zooKeeper: RealZooKeeper
  let postgres: RealPostgres
  let folder: Awaited<ReturnType<typeof shopFolder>>
  let engines: string

  beforeAll(async () => {
    folder = await shopFolder()
    zooKeeper = await startRealZooKeeper()
    rabbitMq = await startRealRabbitMq()
    postgres = await startRealPostgres(['max_prepared_transactions=100'])
    engines = `amqp://127.0.0.1:${rabbitMq.port},${zooKeeper.url},${postgres.url}`
  })

  afterAll(async () => {
    await rabbitMq?.stop()
    await zooKeeper?.stop()
    await postgres?.stop()
    await folder?.remove()
  })

  test('sells directly and through the queue, and passes its audit', async () => {
    const ended = await runShop(folder.path, '--engines', engines, '--burst', '60', '--concurrency', '20')
      .ended
    expect(ended.code, ended.stdout).toBe(0)
    expect(lastLine(ended).engines).toEqual({
      coordination: expect.stringMatching(/^ZooKeeper 3\.8\.0/),
      mq: expect.stringMatching(/^RabbitMQ 3\.10/),
      databases: expect.stringMatching(/^PostgreSQL 15/),
    })
    expect(ended.stdout, 'no server of its own').not.toMatch(/server +pid/)

    await expectAuditPasses(folder.path, 140)
  })

  describe('asynchronous orders', () => {
    let shop: OpenShop
    beforeAll(async () => {
      shop = await openShop('--engines', engines)
    })
    afterAll(() => shop?.close())

    describeAsyncOrders(() => shop)
  })
})
