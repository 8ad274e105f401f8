import { expect, onTestFinished, test } from 'vitest'
import { lastLine, runShop, shopFolder } from './shop-process.ts'
import { expectAuditPasses } from './stores.ts'

const ORDERS = 20

test('the shop passes its audit after order providers are killed at both crash points', async () => {
  const folder = await shopFolder()
  onTestFinished(() => folder.remove())
  const ended = await runShop(folder.path, '--orders', `${ORDERS}`, '--exit', '--chaos', '--seed', '11').ended
  expect(ended.code, ended.stdout).toBe(0)
  expect(lastLine(ended)).toMatchObject({ accepted: ORDERS, failed: 0 })
  for (const crashPoint of ['before the write', 'before the reply'])
    expect(ended.stdout + ended.stderr).toMatch(new RegExp(`injected crash: order \\S+, ${crashPoint}`))
  await expectAuditPasses(folder.path, ORDERS)
})
