// Cases that a real Eureka cannot be made to show quickly. `eureka.deep.test.ts` has the real server.
import { createServer } from 'node:http'
import { expect, it, onTestFinished, vi } from 'vitest'
import { decodeCache, encodeCache } from '../../src/registry/core/index.ts'
import { openRegistry } from '../../src/registry/index.ts'
import { openSpringRegistry } from '../../src/spring-cloud/index.ts'
import { listening } from '../dubbo/recording.ts'

/** `answer` returns the status and body for a request such as `GET /eureka/apps`. */
async function serve(answer) {
  const server = await listening(
    createServer(async (request, response) => {
      const text = Buffer.concat(await request.toArray()).toString()
      const [status, body = {}] = answer(`${request.method} ${request.url}`, text && JSON.parse(text))
      response.writeHead(status).end(JSON.stringify(body))
    }),
  )
  onTestFinished(server.close)
  return `127.0.0.1:${server.port}`
}

async function open(hosts, options) {
  const registry = await openSpringRegistry(`eureka://${hosts}`, { registerTimeoutMs: 60_000, ...options })
  onTestFinished(() => registry.close())
  return registry
}

it('reads from the next server while one refuses reads, and calls only plain ports that are up', async () => {
  const instance = [['UP'], ['STARTING'], ['UP', 'false']].map(([status, enabled = 'true'], at) => ({
    instanceId: `host:order:${at}`,
    hostName: 'host',
    status,
    port: { $: 8080, '@enabled': enabled },
    metadata: { '@class': 'java.util.Collections$EmptyMap' },
  }))
  const full = await serve((request) =>
    request === 'GET /eureka/apps/ORDER' ? [200, { application: { instance } }] : [200, { applications: {} }],
  )
  const registry = await open(`${await serve(() => [403])},${full}`)
  const { instances } = await registry.watch('order').ready()
  expect(instances.map(({ state, metadata }) => [state, metadata])).toEqual([
    ['up', {}],
    ['draining', {}],
  ])
})

async function listing(instance, options = {}) {
  const body = { application: { instance }, applications: {} }
  return await open(await serve(() => [200, body]), options)
}

const instanceAt = (port, metadata = {}) => ({
  instanceId: `${'host.'.repeat(50)}:${port}`,
  hostName: 'host',
  status: 'UP',
  port: { $: port, '@enabled': 'true' },
  metadata,
})

it('lists an instance with all its metadata, and caches the part that fits in a record', async () => {
  const many = Object.fromEntries(Array.from({ length: 100 }, (_, at) => [`key${at}`, 'v']))
  const metadata = { lines: 'a\nb\n', large: 'x'.repeat(600_000), ...many, tag: 'gray' }
  const registry = await listing([instanceAt(1, metadata), instanceAt(2)])
  const { instances } = await registry.watch('order').ready()
  expect(instances.map((one) => one.metadata)).toEqual([metadata, {}])

  const owner = { registry: 'eureka://host', app: 'shop' }
  const cached = decodeCache(encodeCache(owner, new Map([['order', instances]])), owner)
  expect(cached.lists.get('order')).toMatchObject([{ metadata: { key0: 'v', tag: 'gray' } }, { port: 2 }])
})

it('warns of ten ignored records, and counts all', async () => {
  const warnings = vi.spyOn(process, 'emitWarning').mockImplementation(() => {})
  onTestFinished(() => warnings.mockRestore())
  const registry = await listing(Array.from({ length: 30 }, (_, at) => instanceAt(70_000 + at)))
  await registry.watch('order').ready()
  expect(registry.status().ignored['invalid-field']).toBe(30)
  expect(warnings.mock.calls.map(([text]) => text)).toEqual(
    Array(10).fill(
      expect.stringMatching(/:700\d\d of order in eureka:.* is ignored \(invalid-field: port\)/),
    ),
  )
})

it('names an instance by its VIPs as Feign does, and by its application only without one', async () => {
  const applicationOf = (name, vips) => ({
    name,
    instance: Object.entries(vips).map(([port, vipAddress]) => ({
      instanceId: `id-${port % 10}`,
      hostName: 'host',
      status: 'UP',
      port: { $: port, '@enabled': 'true' },
      vipAddress,
    })),
  })
  const order = applicationOf('ORDER', { 1: 'Order', 2: undefined, 3: 'order-canary' })
  const shop = applicationOf('SHOP', { 11: 'Cart,order', 12: 'Cart' })
  const bodies = {
    apps: { applications: { application: [order, shop] } },
    'apps/ORDER': { application: order },
    'apps/SHOP': { application: shop },
    'vips/order': { applications: { application: [applicationOf('SHOP', { 19: 'gone,order' })] } },
  }
  const registry = await open(await serve((request) => [200, bodies[request.replace('GET /eureka/', '')]]))
  const { instances } = await registry.watch('order').ready()
  expect(instances.map(({ port }) => port).sort((a, b) => a - b)).toEqual([1, 2, 11])
  expect([...(await registry.services())].sort()).toEqual(['Cart', 'order', 'order-canary'])
})

it.each([
  ['registers again when a heartbeat gets 404', 300, ['POST', 'PUT', 'POST']],
  ['sends no more heartbeats than its lease needs', undefined, ['POST']],
])('%s', async (_title, sessionTimeoutMs, expected) => {
  let [stored, reads] = [undefined, 0]
  const writes = []
  const host = await serve((request, body) => {
    const [method] = request.split(' ')
    if (method === 'POST') stored = body
    if (method !== 'GET') writes.push(method)
    else if (request.includes('/ORDER/')) reads++
    return method === 'PUT' ? [404] : [200, stored]
  })
  await (await open(host, { sessionTimeoutMs, verifyMs: 10 })).register({
    service: 'order',
    host: 'a',
    port: 1,
  })
  await expect.poll(() => reads > 5 && writes.slice(0, 3)).toEqual(expected)
})

it('refuses a URL with a query, and points from openRegistry to openSpringRegistry', async () => {
  await expect(openSpringRegistry('eureka://127.0.0.1:1?zone=a')).rejects.toMatchObject({
    code: 'ENGINE_URL_INVALID',
  })
  await expect(openRegistry('eureka://127.0.0.1:1')).rejects.toThrow('openSpringRegistry')
})
