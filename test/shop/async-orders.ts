import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { beforeAll, expect, onTestFinished, test } from 'vitest'
import type { Progress } from '../../examples/shop/src/domain/services.ts'
import { checkRun, hasPassed } from '../../examples/shop/src/run/audit-checks.ts'
import { buyWithRetries } from './customer.ts'
import { type OpenShop, RUN, STOCK, stateOf, stateWhere } from './open-shop.ts'
import { Program } from './shop-process.ts'
import { storesOf } from './stores.ts'

/** The queue consumers. */
const WORKERS = ['buyer', 'shipper', 'notifier']

export function describeAsyncOrders(opened: () => OpenShop): void {
  let shop: OpenShop

  beforeAll(() => {
    shop = opened()
  })

  test('are accepted at once, then placed, shipped and notified', async () => {
    const watched = stateWhere(shop.url, ({ orders }) =>
      orders.some(({ requestId, stages }) => requestId === 'later' && stages?.length === 4),
    )
    const { status, headers, body } = await accept('later', '人体工学鼠标', 2)
    expect([status, headers.get('location')]).toEqual([202, '/orders/later'])
    expect(body).toMatchObject({ id: 'later', quantity: 2, status: 'accepted', stages: ['accepted'] })
    expect(await whenNotified('later')).toMatchObject({
      item: '人体工学鼠标',
      quantity: 2,
      stages: ['accepted', 'confirmed', 'shipped', 'notified'],
    })
    expect(await notifications()).toContain('Order later has shipped: 2 x 人体工学鼠标\n')
    await watched
  })

  test('are rejected and notified when the item is sold out', async () => {
    expect((await accept('too-late', '静电容键帽', STOCK + 1)).status).toBe(202)
    expect((await whenNotified('too-late')).stages).toEqual(['accepted', 'rejected', 'notified'])
    expect(await notifications()).toContain(
      `Order too-late was rejected: ${STOCK + 1} x 静电容键帽: sold-out\n`,
    )
  })

  test('are refused under a request id that has another order: at once, or by notification', async () => {
    expect((await accept('later', 'HHKB键盘')).status).toBe(422)
    await buyWithRetries(shop.url, 'not-later')
    expect((await accept('not-later', '人体工学鼠标')).status).toBe(202)
    await expect.poll(notifications, POLLING).toContain('Order not-later was rejected')
  })

  test('are notified even if the same order was first placed synchronously', async () => {
    await buyWithRetries(shop.url, 'both-ways')
    expect((await accept('both-ways')).status).toBe(202)
    expect((await whenNotified('both-ways')).stages).toHaveLength(4)
  })

  test('can be queried while still queued, also after the gateway was killed', async () => {
    const { processes } = await stateOf(shop.url)
    const pidOf = (name: string): number => processes.find((process) => process.name === name)!.pid
    process.kill(pidOf('buyer'), 'SIGSTOP')
    try {
      expect((await accept('waits')).status).toBe(202)
      expect((await find('waits'))?.status).toBe('accepted')
      process.kill(pidOf('gateway'), 'SIGKILL')
      const found = async (): Promise<unknown> => (await find('waits').catch(() => undefined))?.status
      await expect.poll(found, POLLING).toBe('accepted')
    } finally {
      process.kill(pidOf('buyer'), 'SIGCONT')
    }
    expect((await whenNotified('waits')).stages).toHaveLength(4)
  })

  test('are processed exactly once while every consumer is killed', async () => {
    const accepted: Progress[] = []
    for (let n = 0; n < 24; n++) {
      accepted.push((await accept(`killed-${n}`)).body)
      const victim = (await stateOf(shop.url)).processes.find(({ name }) => name === WORKERS[n % 6])
      if (victim?.state === 'up') process.kill(victim.pid, 'SIGKILL')
    }
    for (const { id } of accepted) await whenNotified(id)
    const { happenings } = await stateOf(shop.url)
    expect(
      WORKERS.filter((name) => happenings.some((one) => one.name === name && one.state === 'down')),
    ).toEqual(WORKERS)
    const stores = await storesOf(shop.folder, RUN)
    onTestFinished(() => stores.close())
    await expect.poll(() => stores.unfinished(), POLLING).toBe(0)
    const result = checkRun(accepted, await stores.snapshot())
    expect(hasPassed(result.result), result.problems.join('\n')).toBe(true)
    expect(await stores.totals()).toMatchObject({ confirmed: result.result.stored, initial: 3 * STOCK })
  })

  test('reach a subscriber that is started with the printed command', async () => {
    const [, ...args] = /node \S+statistics\.js (--engines) '(\S+)' (--run) (\S+)/.exec(shop.program.stdout)!
    const statistics = new Program('statistics.js', args, shop.folder)
    await statistics.printed(/ready at/)
    await accept('counted')
    await statistics.printed(/^1 sold for 1980\.00 yuan, 0 orders rejected$/m)
    expect((await statistics.interrupt()).code).toBe(0)
  })

  async function accept(
    requestId: string,
    item: string = 'HHKB键盘',
    quantity: number = 1,
  ): Promise<{ readonly status: number; readonly headers: Headers; readonly body: Progress }> {
    const response = await fetch(`${shop.url}/orders?async`, {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify({ item, quantity, requestId }),
    })
    return { status: response.status, headers: response.headers, body: (await response.json()) as Progress }
  }

  async function find(requestId: string): Promise<Progress | undefined> {
    const response = await fetch(`${shop.url}/orders/${requestId}`)
    return response.ok ? ((await response.json()) as Progress) : undefined
  }

  /** Polls until the order is notified. */
  async function whenNotified(requestId: string): Promise<Progress> {
    await expect.poll(async () => (await find(requestId))?.status, POLLING).toBe('notified')
    return (await find(requestId))!
  }

  function notifications(): Promise<string> {
    return readFile(join(shop.folder, '.fenbu/shop', RUN, 'letters.log'), 'utf8')
  }
}

const POLLING = { interval: 100, timeout: 50_000 }
