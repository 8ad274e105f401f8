import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { type Ended, isAlive, lastLine, printedPids, runShop, shopFolder } from './shop-process.ts'
import { expectAuditPasses } from './stores.ts'

const ORDERS = 40
const SEED = 11

describe('orders placed while their providers are killed', () => {
  let folder: Awaited<ReturnType<typeof shopFolder>>
  let ended: Ended

  beforeAll(async () => {
    folder = await shopFolder()
    ended = await runShop(folder.path, '--orders', `${ORDERS}`, '--exit', '--seed', `${SEED}`).ended
  })

  afterAll(() => folder.remove())

  test('are all accepted, according to the JSON summary', () => {
    expect(ended.code, ended.stdout).toBe(0)
    const summary = lastLine(ended)
    expect(summary).toMatchObject({ orders: ORDERS, accepted: ORDERS, soldOut: 0, failed: 0, seed: SEED })
    expect(summary.p50Ms).toBeGreaterThan(0)
    expect(summary.p99Ms).toBeGreaterThanOrEqual(summary.p50Ms)
    const byInstance = Object.values(summary.byInstance)
    expect(byInstance.reduce((sum, count) => sum + count, 0)).toBe(ORDERS)
    expect(byInstance.length).toBeGreaterThan(2)
    const fenbu = expect.stringMatching(/^fenbu \d+\.\d+/)
    expect(summary.engines).toEqual({
      coordination: fenbu,
      mq: fenbu,
      databases: expect.stringMatching(/^SQLite 3/),
    })
  })

  test('survive kills from outside and between the durable write and the reply', () => {
    const killed = lastLine(ended).killed
    expect(killed.length).toBeGreaterThanOrEqual(3)
    for (const pid of killed)
      expect(ended.stdout).toMatch(new RegExp(`order-\\d \\(pid ${pid}\\) (was killed|killed itself)`))
    expect(ended.stdout).toContain('was killed with kill -9')
    expect(ended.stdout).toMatch(/injected crash: order load-\S+, before the reply/)
    expect(lastLine(ended).retried).toBeGreaterThan(0)
  })

  test('are each stored once, according to the audit', async () => {
    await expectAuditPasses(folder.path, ORDERS)
  })

  test('leave no process behind', async () => {
    const pids = printedPids(ended.stdout)
    expect(pids.length).toBeGreaterThan(6)
    await expect.poll(() => pids.filter(isAlive)).toEqual([])
  })
})
