import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { sharedPostgres, sharedRabbitMq, sharedZooKeeper } from '../interop/shared-engines.ts'
import { describeAsyncOrders } from './async-orders.ts'
import { type OpenShop, openShop } from './open-shop.ts'
import { lastLine, runShop, shopFolder } from './shop-process.ts'
import { expectAuditPasses } from './stores.ts'

describe('the shop on a real RabbitMQ, ZooKeeper and PostgreSQL', () => {
  let folder: Awaited<ReturnType<typeof shopFolder>>
  let engines: string

  beforeAll(async () => {
    folder = await shopFolder()
    const started = await Promise.all([sharedRabbitMq(), sharedZooKeeper(), sharedPostgres()])
    engines = started.map(({ url }) => url).join()
  })

  afterAll(() => folder?.remove())

  test('sells directly and through the queue, and passes its audit', async () => {
    const ended = await runShop(folder.path, '--engines', engines, '--burst', '60', '--concurrency', '20')
      .ended
    expect(ended.code, ended.stdout).toBe(0)
    expect(lastLine(ended).engines).toEqual({
      coordination: expect.stringMatching(/^ZooKeeper 3\.8\.0/),
      mq: expect.stringMatching(/^RabbitMQ (3\.10|4\.2)/),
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
