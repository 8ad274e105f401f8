import { expect, onTestFinished, test } from 'vitest'
import { lastLine, runShop, shopFolder } from './shop-process.ts'
import { expectAuditPasses, storesOf } from './stores.ts'

const ORDERS = 16

test('the shop sells with the locks and queues of three servers while each of them is killed, and passes its audit', async () => {
  const folder = await shopFolder()
  onTestFinished(() => folder.remove())
  const chosen = ['--cluster', '3', '--orders', `${ORDERS}`, '--exit', '--seed', '11']
  const ended = await runShop(folder.path, ...chosen, '--run', 'locked', '--mode', 'xa', '--lock').ended
  expect(ended.code, ended.stdout).toBe(0)
  expect(lastLine(ended)).toMatchObject({ orders: ORDERS, accepted: ORDERS, soldOut: 0, failed: 0 })
  for (const server of ['server-1', 'server-2', 'server-3']) {
    const [, pid] = new RegExp(`${server} \\(pid (\\d+)\\) was killed with kill -9`).exec(ended.stdout) ?? []
    expect(lastLine(ended).killed, `${server}:\n${ended.stdout}`).toContain(Number(pid))
  }
  expect(ended.stdout.match(/server\S* +pid/g)?.filter((line) => !/server-[123]/.test(line))).toEqual([])

  await expectAuditPasses(folder.path, ORDERS)
  const stores = await storesOf(folder.path, 'locked')
  onTestFinished(() => stores.close())
  const { rows } = await stores.orders.database.query('select sum(checks) as checks from fenbu_fence')
  expect(rows, 'each order has shown its fencing token').toEqual([{ checks: ORDERS }])
})
