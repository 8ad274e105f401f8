import { afterAll, beforeAll, expect, test } from 'vitest'
import { type OpenShop, STOCK, stateOf } from './open-shop.ts'

/** Freezes the stock providers, so these tests must run last. */
export function describeWithoutStock(shop: () => OpenShop): void {
  let frozen: readonly number[]

  beforeAll(async () => {
    expect(await get('/stock/HHKB%E9%94%AE%E7%9B%98')).toMatchObject({
      status: 200,
      body: { initial: STOCK },
    })
    const { processes } = await stateOf(shop().url)
    frozen = processes.filter(({ name }) => name.startsWith('stock')).map(({ pid }) => pid)
    for (const pid of frozen) process.kill(pid, 'SIGSTOP')
  })

  afterAll(() => {
    for (const pid of frozen) process.kill(pid, 'SIGCONT')
  })

  async function get(path: string): Promise<{ readonly status: number; readonly body: unknown }> {
    const response = await fetch(`${shop().url}${path}`)
    return { status: response.status, body: await response.json() }
  }

  test('the gateway returns the last known stock level, marked as degraded', async () => {
    expect(frozen).toHaveLength(2)
    expect(await get('/stock/HHKB%E9%94%AE%E7%9B%98')).toMatchObject({
      status: 200,
      body: { item: 'HHKB键盘', initial: STOCK, degraded: true },
    })
  })

  test('prices come from the catalogue, and what is not in it is still not found', async () => {
    const price = await get('/price/HHKB%E9%94%AE%E7%9B%98')
    expect(price).toMatchObject({ status: 200, body: { item: 'HHKB键盘', degraded: true } })
    expect((await get('/price/nothing')).status).toBe(404)
  })
}
