import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import { repeatsInDeepRun } from '../effort.ts'
import { sharedMariaDb, sharedPostgres, sharedRabbitMq, sharedZooKeeper } from '../interop/shared-engines.ts'
import { describeAsyncOrders } from './async-orders.ts'
import { type OpenShop, openShop } from './open-shop.ts'
import { lastLine, runShop, shopFolder } from './shop-process.ts'
import { expectAuditPasses, storesOf } from './stores.ts'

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

  // open.long.test.ts has these cases on a fenbu server.
  describe.each(repeatsInDeepRun('asynchronous orders'))('%s', () => {
    let shop: OpenShop
    beforeAll(async () => {
      shop = await openShop('--engines', engines)
    })
    afterAll(() => shop?.close())

    describeAsyncOrders(() => shop)
  })
})

test('one MariaDB URL holds the orders, the stock and the decision log', async () => {
  const folder = await shopFolder()
  onTestFinished(() => folder.remove())
  const url = (await sharedMariaDb()).url.replace(/^mysql:/, 'mariadb:')
  // The name becomes part of database names on a shared server.
  const run = `alone-${Date.now()}`
  const flags = [
    '--run',
    run,
    '--mode',
    'xa',
    '--lock',
    '--shape',
    'monolith',
    '--burst',
    '5',
    '--concurrency',
    '5',
  ]
  const ended = await runShop(folder.path, '--engines', url, ...flags).ended
  expect(ended.code, ended.stdout).toBe(0)
  expect(lastLine(ended).engines).toMatchObject({
    databases: expect.stringMatching(/^[^,]*(MariaDB|MySQL)[^,]*$/),
  })
  await expectAuditPasses(folder.path, 15)

  const stores = await storesOf(folder.path, run)
  onTestFinished(() => stores.close())
  expect((await stores.orders.database.query('select 1 from fenbu_coordinator')).rows).not.toEqual([])
  expect(await stores.totals()).toMatchObject({ confirmed: 15, delivered: 15, sold: 15, reserved: 0 })
})
