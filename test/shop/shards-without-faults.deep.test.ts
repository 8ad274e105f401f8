import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { openSqlite } from '../../src/transaction/index.ts'
import { runShop, shopFolder } from './shop-process.ts'
import { expectAuditPasses, storesOf } from './stores.ts'

test('the shop with --shards 2 keeps its orders in two files with two tables each, and passes its audit', async () => {
  const folder = await shopFolder()
  onTestFinished(() => folder.remove())
  const flags = ['--run', 'sharded', '--shards', '2', '--orders', '20', '--exit', '--seed', '1']
  const ended = await runShop(folder.path, ...flags).ended
  expect(ended.code, ended.stdout + ended.stderr).toBe(0)
  await expectAuditPasses(folder.path, 20)
  const stores = await storesOf(folder.path, 'sharded')
  onTestFinished(() => stores.close())
  expect(await stores.totals()).toMatchObject({ confirmed: 20, delivered: 20 })
  for (const name of ['orders.db', 'orders.db-shard1']) {
    const file = await openSqlite(`sqlite:${join(folder.path, '.fenbu/shop/sharded', name)}`)
    onTestFinished(() => file.close())
    const { rows } = await file.query('select id from shop_order_0 union all select id from shop_order_1')
    expect(rows.length).toBeGreaterThan(0)
  }
}, 300_000)
