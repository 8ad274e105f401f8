import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { afterAll, beforeAll, expect, test } from 'vitest'
import type { Databases } from '../../examples/shop/src/run/engines.ts'
import { Stores } from '../../examples/shop/src/stores/stores.ts'
import { startBlackHoleProxy } from './black-hole-proxy.ts'
import { buyWithRetries } from './customer.ts'
import { Role, shopFolder } from './shop-process.ts'
import { freezeBetweenWrites } from './stores.ts'

const KEYBOARD = encodeURIComponent('HHKB键盘')

/** A coordinator that can be killed and started again on its data and its port. */
export interface Engine {
  readonly url: string
  kill(): Promise<void>
  start(): Promise<void>
  /** Ends it for good. */
  stop(): Promise<void>
}

/**
 * Availability tests under process and network failures, on the engine that `openEngine` starts in a folder. The
 * registry is down under load for `outageMs`.
 */
export function keepsAnswering(openEngine: (folder: string) => Promise<Engine>, outageMs: number): void {
  let folder: Awaited<ReturnType<typeof shopFolder>>
  let engine: Engine
  let databases: Databases
  let gateway: Role
  let orders: Role[]
  let stocks: Role[]

  beforeAll(async () => {
    folder = await shopFolder()
    engine = await openEngine(folder.path)
    databases = { orders: `sqlite://${folder.path}/orders.db`, stock: `sqlite://${folder.path}/stock.db` }
    await Stores.prepare(databases, 'answering', 1_000)
    stocks = await Promise.all(['stock-1', 'stock-2'].map((name) => provide('stock', name)))
    orders = await Promise.all(['order-1', 'order-2'].map((name) => provide('order', name)))
    gateway = await openGateway()
  })

  afterAll(async () => {
    await Promise.all([gateway, ...orders, ...stocks].map((process) => process?.kill()))
    await engine?.stop()
    await folder.remove()
  })

  test('when a provider is killed', async () => {
    await prices(4)
    await stocks[0]!.kill()
    expect(await prices(30)).toEqual({ 200: 30 })
    stocks[0] = await provide('stock', 'stock-1')
  })

  test('when a provider is frozen, and when it thaws', async () => {
    await freezeBetweenWrites(orders[0]!.pid, folder.path)
    try {
      // Two at a time: all orders are for one item, so more would only contend on a busy machine.
      for (let n = 0; n < 6; n += 2)
        await Promise.all([
          buyWithRetries(gateway.url, `frozen-${n}`),
          buyWithRetries(gateway.url, `frozen-${n + 1}`),
        ])
    } finally {
      orders[0]!.signal('SIGCONT')
    }
    await buyWithRetries(gateway.url, 'thawed')
  })

  test('when the network between the gateway and a provider drops all traffic', async () => {
    const proxy = await startBlackHoleProxy()
    const unreachable = await provide('stock', 'stock-3', '--advertise', `${proxy.port}`)
    proxy.target = Number(unreachable.port)
    while (proxy.carriedBytes === 0) await prices(3)
    proxy.dropTraffic()
    expect(await prices(30)).toEqual({ 200: 30 })
    await proxy.close()
    await unreachable.drain()
  })

  test(`when the registry is dead for ${outageMs} ms under load, and sells meanwhile and afterwards`, async () => {
    await engine.kill()
    const endMs = performance.now() + outageMs
    const answersMin = outageMs / 50
    let answered = 0
    for (; performance.now() < endMs || answered < answersMin; answered += 20) {
      expect(await prices(20)).toEqual({ 200: 20 })
      // Some hundred a second: more would only keep the processors busy.
      await sleep(50)
    }
    await buyWithRetries(gateway.url, 'during-the-outage')

    await engine.start()
    await buyWithRetries(gateway.url, 'after-the-outage')
  }, 300_000)

  test('when the registry is down while the gateway starts', async () => {
    await engine.kill()
    const late = await openGateway()
    expect((await fetch(`${late.url}/price/${KEYBOARD}`)).status).toBe(200)
    const { notes } = (await (await fetch(`${late.url}/health`)).json()) as { notes: string[] }
    expect(notes.join()).toContain('cached list')
    await late.kill()
  })

  function provide(kind: 'stock' | 'order', name: string, ...args: readonly string[]): Promise<Role> {
    return Role.open(
      'shop-process.js',
      [...joining(), '--role', kind, '--mode', 'saga', '--name', name, ...args],
      folder.path,
    )
  }

  function openGateway(): Promise<Role> {
    return Role.open('shop-process.js', [...joining(), '--role', 'gateway', '--port', '0'], folder.path)
  }

  function joining(): readonly string[] {
    const engines = [engine.url, databases.orders, databases.stock].join()
    return ['--engines', engines, '--run', 'answering', '--cache', join(folder.path, 'cache')]
  }

  /** Requests a price `count` times, ten at once, and counts the responses by status. */
  async function prices(count: number): Promise<Record<string, number>> {
    const statuses: Record<string, number> = {}
    for (let asked = 0; asked < count; asked += 10) {
      const replies = await Promise.all(
        Array.from({ length: Math.min(10, count - asked) }, () => fetch(`${gateway.url}/price/${KEYBOARD}`)),
      )
      for (const { status } of replies) statuses[status] = (statuses[status] ?? 0) + 1
    }
    return statuses
  }
}
