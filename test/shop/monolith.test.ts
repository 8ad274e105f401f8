// The shop's end-to-end file of `npm test`. The shape with a process for each role takes several times as long to start.
import { expect, onTestFinished, test } from 'vitest'
import { runShop, shopFolder } from './shop-process.ts'
import { expectAuditPasses } from './stores.ts'

test('the shop in one process sells directly and through the queue, and passes its audit', async () => {
  const folder = await shopFolder()
  onTestFinished(() => folder.remove())

  const ended = await runShop(folder.path, '--shape', 'monolith', '--burst', '5', '--concurrency', '5').ended
  expect(ended.code, ended.stdout + ended.stderr).toBe(0)

  // Five orders warm the shop up, and each of the two bursts has five more.
  await expectAuditPasses(folder.path, 15)
})
