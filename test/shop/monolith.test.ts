// The shop's end-to-end file of `npm test`. The shape with a process for each role takes several times as long to start.
import { expect, onTestFinished, test } from 'vitest'
import { lastLine, runShop, shopFolder } from './shop-process.ts'
import { expectAuditPasses } from './stores.ts'

const ORDERS = 10

test('the shop in one process sells, ships and passes its audit', async () => {
  const folder = await shopFolder()
  onTestFinished(() => folder.remove())

  const ended = await runShop(folder.path, '--shape', 'monolith', '--orders', `${ORDERS}`, '--exit').ended
  expect(ended.code, ended.stdout + ended.stderr).toBe(0)
  expect(lastLine(ended)).toMatchObject({ shape: 'monolith', accepted: ORDERS, failed: 0 })
  await expectAuditPasses(folder.path, ORDERS)
})
