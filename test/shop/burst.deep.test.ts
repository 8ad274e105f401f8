import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { audit, runShop, shopFolder } from './shop-process.ts'

test('a burst is placed directly and through the queue, and both are measured and plotted', async () => {
  const folder = await shopFolder()
  onTestFinished(() => folder.remove())
  const ended = await runShop(folder.path, '--burst', '60', '--concurrency', '20', '--seed', '5').ended
  expect(ended.code, ended.stdout).toBe(0)
  const summary = JSON.parse(ended.stdout.trimEnd().split('\n').at(-1)!)
  const figures = {
    p50Ms: expect.any(Number),
    p99Ms: expect.any(Number),
    storeConcurrency: expect.any(Number),
    drainMs: expect.any(Number),
    failed: 0,
  }
  expect(summary).toMatchObject({ burst: 60, seed: 5, direct: figures, queue: figures })
  for (const { p50Ms, p99Ms, storeConcurrency, drainMs } of [summary.direct, summary.queue]) {
    expect(p50Ms).toBeGreaterThan(0)
    expect(p99Ms).toBeGreaterThanOrEqual(p50Ms)
    // Two providers that work on 8 orders each, and take 100 ms for one.
    expect(storeConcurrency).toBeGreaterThan(0)
    expect(storeConcurrency).toBeLessThanOrEqual(16)
    expect(drainMs).toBeGreaterThan((60 / 16) * 100)
  }
  expect(ended.stdout).toMatch(/through the queue: settled +│.*█│ [\d.]+ s/)
  expect((await readFile(join(folder.path, summary.plot), 'utf8')).match(/<polyline/g)).toHaveLength(3)

  const { code, stdout, stderr } = await audit(folder.path)
  expect(JSON.parse(stdout), stderr).toMatchObject({ accepted: 140, stored: 140, missing: 0, duplicates: 0 })
  expect(code).toBe(0)
})
