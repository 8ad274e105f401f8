import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { beforeAll, expect, onTestFinished, test } from 'vitest'
import { isRight, recount } from '../../examples/shop/src/recount.ts'
import type { Progress } from '../../examples/shop/src/services.ts'
import { booksOf } from './books.ts'
import { insist } from './customer.ts'
import { type OpenShop, RUN, STOCK, stateOf, stateWhere } from './open-shop.ts'
import { Program } from './shop-process.ts'

/** Every process that does a part of the work after the answer. */
const WORKERS = ['buyer', 'shipper', 'notifier']

export function describeLater(opened: () => OpenShop): void {
  let shop: OpenShop

  beforeAll(() => {
    shop = opened()
  })

  test('are accepted at once, and then bought, shipped, and their customers told', async () => {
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
    expect(await letters()).toContain('Order later has shipped: 2 x 人体工学鼠标\n')
    await watched
  })

  test('are rejected when they are sold out, and their customers told that', async () => {
    expect((await accept('too-late', '静电容键帽', STOCK + 1)).status).toBe(202)
    expect((await whenNotified('too-late')).stages).toEqual(['accepted', 'rejected', 'notified'])
    expect(await letters()).toContain(`Order too-late was rejected: ${STOCK + 1} x 静电容键帽: sold-out\n`)
  })

  test('are refused under a request id that has another order: at once, or by letter', async () => {
    expect((await accept('later', 'HHKB键盘')).status).toBe(422)
    await insist(shop.url, 'not-later')
    expect((await accept('not-later', '人体工学鼠标')).status).toBe(202)
    await expect.poll(letters, PATIENT).toContain('Order not-later was rejected')
  })

  test('get their letter also if the same order was bought directly before', async () => {
    await insist(shop.url, 'both-ways')
    expect((await accept('both-ways')).status).toBe(202)
    expect((await whenNotified('both-ways')).stages).toHaveLength(4)
  })

  test('are known before anybody has begun, also to a gateway that was killed meanwhile', async () => {
    const { processes } = await stateOf(shop.url)
    const pidOf = (name: string): number => processes.find((process) => process.name === name)!.pid
    process.kill(pidOf('buyer'), 'SIGSTOP')
    try {
      expect((await accept('waits')).status).toBe(202)
      expect((await find('waits'))?.status).toBe('accepted')
      process.kill(pidOf('gateway'), 'SIGKILL')
      const found = async (): Promise<unknown> => (await find('waits').catch(() => undefined))?.status
      await expect.poll(found, PATIENT).toBe('accepted')
    } finally {
      process.kill(pidOf('buyer'), 'SIGCONT')
    }
    expect((await whenNotified('waits')).stages).toHaveLength(4)
  })

  test('are done once each while every process that works on them is killed', async () => {
    const promised: Progress[] = []
    for (let n = 0; n < 24; n++) {
      promised.push((await accept(`killed-${n}`)).body)
      const victim = (await stateOf(shop.url)).processes.find(({ name }) => name === WORKERS[n % 6])
      if (victim?.state === 'up') process.kill(victim.pid, 'SIGKILL')
    }
    for (const { id } of promised) await whenNotified(id)
    const { happenings } = await stateOf(shop.url)
    expect(
      WORKERS.filter((name) => happenings.some((one) => one.name === name && one.state === 'down')),
    ).toEqual(WORKERS)
    const books = await booksOf(shop.folder, RUN)
    onTestFinished(() => books.close())
    await expect.poll(() => books.unfinished(), PATIENT).toBe(0)
    const result = recount(promised, await books.ledger())
    expect(isRight(result.recount), result.problems.join('\n')).toBe(true)
  })

  test('are told to a subscriber that comes while the shop is open, by the line that it printed', async () => {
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

  /** Asks until the customer was told what became of the order. */
  async function whenNotified(requestId: string): Promise<Progress> {
    await expect.poll(async () => (await find(requestId))?.status, PATIENT).toBe('notified')
    return (await find(requestId))!
  }

  function letters(): Promise<string> {
    return readFile(join(shop.folder, '.fenbu/shop', RUN, 'letters.log'), 'utf8')
  }
}

const PATIENT = { interval: 100, timeout: 50_000 }
