import { execFileSync } from 'node:child_process'
import { request } from 'node:http'
import { beforeAll, describe, expect, test } from 'vitest'
import { buy, buyWithRetries } from './customer.ts'
import { type OpenShop, stateOf, stateWhere } from './open-shop.ts'

export function describePage(opened: () => OpenShop): void {
  let shop: OpenShop

  beforeAll(() => {
    shop = opened()
  })

  test.each([
    ['zh-CN,zh;q=0.9,en;q=0.8', 'zh-CN'],
    ['en-GB,en;q=0.9', 'en'],
    ['de, zh;q=0.5, en;q=0.7', 'en'],
    ['fr', 'en'],
    ['en;q=0, zh-TW;q=0.1', 'zh-CN'],
    [';;;q=,,q=1', 'en'],
  ])('answers Accept-Language %s in %s', async (wishes, language) => {
    const response = await fetch(shop.url, { headers: { 'accept-language': wishes } })
    expect(await response.text()).toContain(`<html lang="${language}">`)
    expect(response.headers.get('content-type')).toBe('text/html; charset=utf-8')
    expect(response.headers.get('vary')).toBe('accept-language')
  })

  test('loads nothing from other origins, and cannot be framed', async () => {
    const response = await fetch(shop.url)
    const policy = response.headers.get('content-security-policy')
    expect(policy).toMatch(/^default-src 'none';.*frame-ancestors 'none'$/)
    expect(policy).not.toMatch(/https?:|unsafe|\*/)
    const html = await response.text()
    const files = [...html.matchAll(/(?:href|src)="([^"]+)"/g)].map((match) => match[1])
    expect(files.every((file) => file?.startsWith('/page/'))).toBe(true)
    for (const file of files) expect((await fetch(shop.url + file)).status, file).toBe(200)
  })

  test.each([
    '/page/..%2fpackage.json',
    '/page/..%5cpackage.json',
    '/page/nothing.js',
    '/page/',
    '/page/a/b',
  ])('has no file at %s', async (path) => {
    expect(await statusOf('GET', path)).toBe(404)
  })

  test('reports the processes, the registry and the call traces of each order', async () => {
    const bought = stateWhere(shop.url, ({ orders }) =>
      orders.some(({ requestId, journeys }) => requestId === 'seen' && journeys.length === 2),
    )
    // Nested calls are reported only while there is a viewer.
    await stateWhere(shop.url, () => true)
    await buy(shop.url, 'seen')
    const { processes, registry, orders } = await bought
    expect(processes.map(({ name, state }) => [name, state])).toEqual(
      [
        ...['server', 'stock-1', 'stock-2', 'order-1', 'order-2'],
        ...['shipper', 'notifier', 'gateway', 'buyer'],
      ].map((name) => [name, 'up']),
    )
    const registered = registry.services.flatMap(({ instances }) =>
      instances.map(({ name, pid }) => [name, Number(pid)]),
    )
    const providers = processes.filter(({ name }) => /order|stock/.test(name))
    expect(registered.sort()).toEqual(providers.map(({ name, pid }) => [name, pid]).sort())
    expect(orders.find(({ requestId }) => requestId === 'seen')).toMatchObject({
      result: 'confirmed',
      item: 'HHKB键盘',
      journeys: [
        { caller: 'gateway', service: 'order', method: 'buy', result: 'ok' },
        { caller: expect.stringMatching(/^order-[12]$/), service: 'stock', method: 'take', result: 'ok' },
      ],
    })
  })

  test('shows an order that was refused, and why', async () => {
    await buy(shop.url, 'seen', '静电容键帽')
    const { orders } = await stateOf(shop.url)
    expect(orders[0]).toMatchObject({
      requestId: 'seen',
      result: 'SHOP_REQUEST_ID_REUSED',
    })
  })

  test('keeps showing only the latest orders', async () => {
    for (let n = 0; n < 30; n++) await buy(shop.url, `many-${n}`)
    const { orders } = await stateOf(shop.url)
    expect(orders[0]?.requestId).toBe('many-29')
    expect(orders.length).toBeLessThan(30)
  })

  describe('acts on a process', () => {
    test('that is killed: it stays down, orders continue, and a restart brings it back', async () => {
      const before = await stateOf(shop.url)
      expect(await ask('order-1', 'kill')).toBe(202)
      await stateWhere(shop.url, ({ processes }) => processes.some(is('order-1', 'down')))
      expect(await ask('order-1', 'kill')).toBe(409)
      await buyWithRetries(shop.url, 'one-is-away')
      expect(await ask('order-1', 'restart')).toBe(202)
      const after = await stateWhere(shop.url, ({ processes }) => processes.some(is('order-1', 'up')))
      expect(pidOf(after, 'order-1')).not.toBe(pidOf(before, 'order-1'))
      expect(
        after.happenings
          .filter(({ name }) => name === 'order-1')
          .map(({ state }) => state)
          .slice(0, 3),
      ).toEqual(['up', 'starting', 'down'])
    })

    test('that is frozen: its calls go elsewhere, and it thaws', async () => {
      expect(await ask('order-2', 'freeze')).toBe(202)
      await stateWhere(shop.url, ({ processes }) => processes.some(is('order-2', 'frozen')))
      // Orders until the load balancer has tried the frozen instance and avoids it.
      const avoiding = stateWhere(shop.url, ({ governance }) =>
        governance.avoided.some(
          ({ caller, instance }) => caller === 'gateway' && instance.startsWith('order-2/'),
        ),
      )
      let known = false
      const done = avoiding.then(() => {
        known = true
      })
      for (let n = 0; !known; n++) {
        await Promise.all([buyWithRetries(shop.url, `frozen-${n}`), buyWithRetries(shop.url, `cold-${n}`)])
        // It thaws by itself after ten seconds, which a busy machine may need until here.
        await ask('order-2', 'freeze')
      }
      await done
      await ask('order-2', 'freeze')
      expect(await ask('order-2', 'thaw')).toBe(202)
      await stateWhere(shop.url, ({ processes }) => processes.some(is('order-2', 'up')))
    })

    test('that is restarted: it drains first', async () => {
      const before = await stateOf(shop.url)
      expect(await ask('stock-1', 'restart')).toBe(202)
      const after = await stateWhere(
        shop.url,
        (state) =>
          pidOf(state, 'stock-1') !== pidOf(before, 'stock-1') && state.processes.some(is('stock-1', 'up')),
      )
      const states = after.happenings.filter(({ name }) => name === 'stock-1').map(({ state }) => state)
      expect(states.slice(0, 4)).toEqual(['up', 'starting', 'down', 'draining'])
    })

    test('that is the gateway itself: it comes back at the same address', async () => {
      const { token } = await stateOf(shop.url)
      expect(await ask('gateway', 'kill')).toBe(202)
      await shop.program.printed(/gateway +pid[\s\S]+gateway +pid/)
      const after = await stateWhere(shop.url, ({ processes }) => processes.some(is('gateway', 'up')))
      expect(after.token).not.toBe(token)
      await buyWithRetries(shop.url, 'after-the-gateway')
    })

    test('only if it exists and its state allows the action', async () => {
      expect(await ask('nobody', 'kill')).toBe(404)
      expect(await ask('order-1', 'constructor')).toBe(404)
      expect(await ask('order-1', 'thaw')).toBe(409)
      expect(await ask('gateway', 'freeze')).toBe(409)
    })
  })

  describe('is protected against cross-site requests', () => {
    const at = '/processes/stock-2/kill'

    test('acts on POST only, and only with the token', async () => {
      const { token } = await stateOf(shop.url)
      expect(await statusOf('GET', at, { 'x-shop-token': token })).toBe(405)
      expect(await statusOf('POST', at)).toBe(403)
      expect(await statusOf('POST', at, { 'x-shop-token': `${token}0` })).toBe(403)
      expect(await statusOf('POST', at, { 'x-shop-token': '0'.repeat(token.length) })).toBe(403)
    })

    test.each([
      ['an origin of another site', { origin: 'http://evil.example' }],
      ['an origin of another port', { origin: 'http://127.0.0.1:1' }],
      ['an origin that is hidden', { origin: 'null' }],
      ['a page of another site', { 'sec-fetch-site': 'cross-site' }],
      ['a page of another port of this machine', { 'sec-fetch-site': 'same-site' }],
      ['a foreign name that points here', { host: 'evil.example' }],
      ['a name that only begins like ours', { host: '127.0.0.1.evil.example' }],
    ])('refuses %s', async (_who, headers) => {
      const { token } = await stateOf(shop.url)
      expect(await statusOf('POST', at, { 'x-shop-token': token, ...headers })).toBe(403)
      expect(await statusOf('GET', '/state', headers)).toBe(403)
      expect(await statusOf('GET', '/events', headers)).toBe(403)
      expect(await statusOf('POST', '/orders', headers)).toBe(403)
    })

    test('and no process has a URL, which may hold a password, among its arguments', async () => {
      const pids = (await stateOf(shop.url)).processes.map(({ pid }) => pid).join()
      const commands = execFileSync('ps', ['-ww', '-o', 'args=', '-p', pids], { encoding: 'utf8' })
      expect(commands).toContain('--role gateway')
      expect(commands).not.toMatch(/:\/\/|--mail/)
    })

    test('and none of these requests killed a process', async () => {
      const { happenings } = await stateOf(shop.url)
      expect(happenings.filter(is('stock-2', 'down'))).toEqual([])
    })
  })

  test('limits the number of event streams, and releases closed ones', async () => {
    const turnedAway = async (): Promise<number> => {
      const leave = new AbortController()
      const open = async (): Promise<number> =>
        (await fetch(`${shop.url}/events`, { signal: leave.signal })).status
      const statuses = await Promise.all(Array.from({ length: 20 }, open))
      leave.abort()
      return statuses.filter((status) => status === 503).length
    }
    // Streams that have just closed may still count.
    await expect.poll(turnedAway).toBe(4)
    await expect.poll(() => statusOf('GET', '/events')).toBe(200)
  })

  async function ask(name: string, action: string): Promise<number> {
    const { token } = await stateOf(shop.url)
    return await statusOf('POST', `/processes/${name}/${action}`, { 'x-shop-token': token })
  }

  /** Uses `node:http`, which allows any `host` and `sec-fetch-site` header. */
  function statusOf(method: string, path: string, headers: Record<string, string> = {}): Promise<number> {
    return new Promise((resolve, reject) => {
      const { hostname, port } = new URL(shop.url)
      const asked = request({ hostname, port, path, method, headers }, (response) => {
        resolve(response.statusCode ?? 0)
        response.destroy()
      })
      asked.on('error', reject)
      asked.end()
    })
  }
}

function is(
  name: string,
  state: string,
): (process: { readonly name: string; readonly state: string }) => boolean {
  return (process) => process.name === name && process.state === state
}

function pidOf(
  { processes }: { readonly processes: readonly { readonly name: string; readonly pid: number }[] },
  name: string,
): number | undefined {
  return processes.find((process) => process.name === name)?.pid
}
