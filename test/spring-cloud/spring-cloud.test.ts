import dns from 'node:dns'
import { createServer } from 'node:http'
import { afterAll, beforeAll, expect, it, onTestFinished, vi } from 'vitest'
import { createSpringClient, openSpringRegistry } from '../../src/spring-cloud/index.ts'
import { startServer } from '../../src/testing/index.ts'
import { listening, readZnodes, writeZnodes } from '../dubbo/recording.ts'

/** Written by Spring Cloud Zookeeper 4.2.1. */
const RECORDED =
  '{"name":"inventory","id":"32d29753-611e-4c5d-a126-1e553030d0c5","address":"127.0.0.1","port":45731,"sslPort":null,"payload":{"@class":"org.springframework.cloud.zookeeper.discovery.ZookeeperInstance","id":"inventory","name":"inventory","metadata":{"instance_status":"UP"}},"registrationTimeUTC":1798285486902,"serviceType":"DYNAMIC","uriSpec":{"parts":[{"value":"scheme","variable":true},{"value":"://","variable":false},{"value":"address","variable":true},{"value":":","variable":false},{"value":"port","variable":true}]}}'

let [zookeeper, registry, client] = []
beforeAll(async () => {
  zookeeper = await startServer({ only: ['coordination'], tickMs: 2_000 })
  registry = await openSpringRegistry(zookeeper.url, { coalesceMs: 1 })
  client = createSpringClient({ registry, timeoutMs: 60_000, maxFrameBytes: 4096 })
})
afterAll(async () => {
  for (const resource of [client, registry, zookeeper]) await resource.close()
})

async function serve(service, handle) {
  const server = await listening(createServer(handle))
  onTestFinished(server.close)
  await registry.register({ service, host: '127.0.0.1', port: server.port })
  return server
}

it("reads Spring Cloud's record, and writes the same", async () => {
  await writeZnodes(zookeeper.url, {
    '/services/inventory/up': RECORDED,
    '/services/inventory/down': RECORDED.replace('"UP"', '"OUT_OF_SERVICE"').replace('32d', 'aaa'),
    '/services/inventory/broken': 'null',
  })
  expect((await registry.watch('inventory').ready()).instances).toMatchObject([
    { host: '127.0.0.1', port: 45731 },
  ])
  const { instance } = await registry.register({ service: 'inventory', host: '127.0.0.1', port: 45731 })
  const [written] = Object.values(await readZnodes(zookeeper.url, [`/services/inventory/${instance.id}`]))
  const { sslPort: _, ...expected } = JSON.parse(RECORDED)
  expect(JSON.parse(written)).toEqual({
    ...expected,
    id: instance.id,
    registrationTimeUTC: instance.registeredMs,
  })
})

it('sends the method, path, headers, metadata and body', async () => {
  await serve('echo', (request, response) => {
    const { method, url, headers } = request
    request.pipe(
      response.writeHead(201, { seen: [method, url, headers.tenant, headers['content-type']].join(' ') }),
    )
  })
  const echo = client.service('echo')
  const init = {
    method: 'put',
    body: '键\n盘',
    headers: { 'content-type': 'text/x' },
    metadata: { tenant: 't1' },
  }
  const response = await echo.fetch('/a b?c=1', init)
  expect([response.status, response.headers.get('seen'), await response.text()]).toEqual([
    201,
    'PUT /a%20b?c=1 t1 text/x',
    '键\n盘',
  ])
  await expect(echo.fetch('http://localhost/')).rejects.toMatchObject({ code: 'OPTION_INVALID' })
  const unencoded = echo.fetch('/', { headers: { item: '键盘' } })
  await expect(unencoded).rejects.toMatchObject({ code: 'RPC_METADATA_INVALID' })
})

it('retries a GET that was cut off, and never a POST', async () => {
  const methods = []
  const handle = (request, response) =>
    methods.push(request.method) % 2 ? request.socket.destroy() : response.end()
  await Promise.all([serve('flaky', handle), serve('flaky', handle)])
  const flaky = client.service('flaky')
  expect((await flaky.fetch('/')).status).toBe(200)
  await expect(flaky.fetch('/', { method: 'POST' })).rejects.toMatchObject({ code: 'RPC_CONNECTION_LOST' })
  expect(methods).toEqual(['GET', 'GET', 'POST'])
})

/** A service whose first instance has a name that resolves until `fail` is called. Its responses close their connection. */
async function failingByName(service, lookUp, options = {}) {
  let isFailing = false
  const { lookup: original } = dns
  const lookup = vi.spyOn(dns, 'lookup').mockImplementation((host, ...rest) => {
    if (host !== 'localhost') return original(host, ...rest)
    const [{ all }, done] = rest
    if (isFailing) lookUp(done)
    else process.nextTick(done, null, all ? [{ address: '127.0.0.1', family: 4 }] : '127.0.0.1', 4)
  })
  onTestFinished(() => lookup.mockRestore())
  const server = await listening(
    createServer((_request, response) => response.setHeader('connection', 'close').end('named')),
  )
  onTestFinished(server.close)
  await registry.register({ service, host: 'localhost', port: server.port })
  const own = createSpringClient({ registry, timeoutMs: 60_000, ...options })
  onTestFinished(() => own.close())
  const post = async (init = {}) =>
    (
      await own.service(service, { loadBalance: 'round-robin' }).fetch('/', { method: 'POST', ...init })
    ).text()
  expect(await post()).toBe('named')
  return { post, fail: () => (isFailing = true) }
}

it.each([
  [
    'is not found',
    (done) => process.nextTick(done, Object.assign(new Error('not found'), { syscall: 'getaddrinfo' })),
  ],
  ['fails at all its addresses', (done) => process.nextTick(done, new AggregateError([]))],
  ['does not answer', () => {}],
])('moves a POST to another instance if its host %s', async (title, lookUp) => {
  const { post, fail } = await failingByName(title, lookUp, { connectTimeoutMs: 500 })
  await serve(title, (_request, response) => response.setHeader('connection', 'close').end('other'))
  await expect.poll(post).toBe('other')
  fail()
  expect(await Promise.all([post(), post()])).toEqual(['other', 'other'])
})

it('reports a POST as not executed if its deadline passes while it connects', async () => {
  const { post, fail } = await failingByName('connecting', () => {})
  fail()
  await expect(post({ timeoutMs: 100 })).rejects.toMatchObject({ outcome: 'not-executed' })
})

it('lists an instance whatever its metadata holds', async () => {
  const record = JSON.parse(RECORDED)
  record.payload.metadata = {
    instance_status: 'up',
    zone: 'east\n',
    text: 'x\n'.repeat(1_000),
    port: 1,
    none: null,
  }
  await writeZnodes(zookeeper.url, { '/services/odd/a': JSON.stringify(record) })
  const [{ zone, metadata }] = (await registry.watch('odd').ready()).instances
  const { none: _, ...texts } = record.payload.metadata
  expect([zone, metadata]).toEqual(['east', { ...texts, port: '1' }])
})

it('does not open a breaker for shortened timeouts', async () => {
  await serve('hurried', ({ url }, response) => url === '/hang' || response.end())
  const service = client.service('hurried', { breaker: { windowCalls: 2 } })
  await service.fetch('/')
  for (let n = 0; n < 3; n++)
    await expect(service.fetch('/hang', { timeoutMs: 30 })).rejects.toMatchObject({
      code: 'RPC_DEADLINE_EXCEEDED',
    })
  expect((await service.fetch('/')).status).toBe(200)
})

it('opens the circuit breaker after responses with status 500, and limits their size', async () => {
  await serve('broken', ({ url }, response) =>
    response.writeHead(500).end(url === '/large' ? 'x'.repeat(5_000) : ''),
  )
  const broken = client.service('broken', { breaker: {} })
  await expect(broken.fetch('/large')).rejects.toMatchObject({ code: 'RPC_PAYLOAD_TOO_LARGE' })
  const untilRefused = async () => {
    for (let i = 0; i < 500; i++) expect((await broken.fetch('/')).status).toBe(500)
  }
  await expect(untilRefused()).rejects.toMatchObject({ code: 'GOVERNANCE_BREAKER_OPEN' })
})

it("converts Spring's weights", async () => {
  const weightsOf = async (service, records) => {
    const znodes = records.map(([id, weight]) => {
      const record = JSON.parse(RECORDED)
      record.payload.metadata.weight = weight
      return [`/services/${service}/${id}`, JSON.stringify({ ...record, id })]
    })
    await writeZnodes(zookeeper.url, Object.fromEntries(znodes))
    return (await registry.watch(service).ready()).instances.map(({ weight }) => weight)
  }
  const spring = (...weights) => weights.map((weight, at) => [`spring-${at}`, weight])
  expect(await weightsOf('usual', spring(undefined, '2', '0', '-3', '1.5', '3000000000'))).toEqual([
    100, 200, 100, 100, 100, 100,
  ])
  expect(await weightsOf('large', spring('1000', '500', undefined))).toEqual([10_000, 5_000, 10])
})

it.each([
  [{ weight: 300 }, 300, '3'],
  [{ weight: 120 }, 120, '1'],
  [{ weight: 5 }, 5, '1'],
  [{ metadata: { weight: '2' } }, 200, '2'],
])('registers %j with a weight on each scale', async (fields, weight, forSpring) => {
  const service = `weight-${weight}`
  const { instance } = await registry.register({ service, host: '127.0.0.1', port: 7001, ...fields })
  const [written] = Object.values(await readZnodes(zookeeper.url, [`/services/${service}/${instance.id}`]))
  const { metadata } = JSON.parse(written).payload
  expect(metadata.weight).toBe(forSpring)
  expect((await registry.watch(service).ready()).instances).toMatchObject([{ weight }])
})

it('has no znode while its weight is 0', async () => {
  const registration = await registry.register({ service: 'idle', host: '127.0.0.1', port: 7001 })
  await registration.update({ weight: 0 })
  const watch = registry.watch('idle')
  expect((await watch.ready()).instances).toEqual([])
  await registration.update({ weight: 100 })
  await expect.poll(() => watch.current.instances).toHaveLength(1)
})
