import { NotFoundException } from '@nestjs/common'
import { describe, expect, it, onTestFinished } from 'vitest'
import {
  sharedConsul,
  sharedEtcd,
  sharedMariaDb,
  sharedPostgres,
  sharedRedis,
} from '../../interop/shared-engines.ts'
import { startNacosStandIn } from '../../nacos/stand-in.ts'
import { keyedReplies } from '../stored-state.js'
import {
  application,
  BOTH_WAYS,
  connect,
  load,
  SLOW_MS,
  server,
  temporaryDirectory,
  VERSIONS,
} from './versions.ts'

async function registryOf(version, url, options = {}) {
  const { openRegistry } = await load(version, 'fenbu/registry')
  const registry = await openRegistry(url, { registerTimeoutMs: SLOW_MS, ...options })
  onTestFinished(() => registry.close())
  return registry
}

describe.each(BOTH_WAYS)('a %s caller and a %s provider', (caller, callee) => {
  it('exchange values, metadata, typed errors, streams, callbacks and cancellations', async () => {
    const url = await server(callee).ready
    const [providerRpc, callerRpc] = await Promise.all(
      [callee, caller].map((version) => load(version, 'fenbu/rpc')),
    )
    const [Thrown, Caught] = [providerRpc, callerRpc].map((rpc) =>
      rpc.defineError('SHOP_SOLD_OUT', { outcome: 'not-executed' }),
    )
    let signal: AbortSignal | undefined
    await (await application(callee, url)).provide('shop', {
      echo: async (value) => value,
      tenant: async () => providerRpc.currentCall().metadata.tenant,
      buy: async () => {
        throw Thrown('sold out', { left: 0 })
      },
      async *double(numbers) {
        for await (const number of numbers) yield number * 2
      },
      ask: async (question) => await question('?'),
      hang() {
        signal = providerRpc.currentCall().signal
        return new Promise((resolve) => signal.addEventListener('abort', resolve))
      },
    })
    const options = { timeoutMs: SLOW_MS, errors: [Caught], metadata: { tenant: 'east' } }
    const shop = (await application(caller, url)).service('shop', options)

    const value = {
      text: '键盘'.repeat(100_000),
      numbers: [0, -1.5, 2n ** 63n],
      absent: null,
      at: new Date(1e12),
      bytes: Uint8Array.of(0, 255),
      map: new Map([[1, new Set(['a'])]]),
    }
    expect(await shop.echo(value)).toEqual(value)
    expect(await shop.echo(Buffer.of(1, 2))).toStrictEqual(Buffer.of(1, 2))
    expect(await shop.tenant()).toBe('east')
    await expect(shop.buy()).rejects.toMatchObject({
      code: 'SHOP_SOLD_OUT',
      outcome: 'not-executed',
      data: { left: 0 },
    })
    expect(await shop.ask(async (text) => `${text}!`)).toBe('?!')

    const sent = Array.from({ length: 500 }, (_, number) => number)
    async function* numbers() {
      yield* sent
    }
    const received = []
    for await (const number of shop.double(numbers())) received.push(number)
    expect(received).toEqual(sent.map((number) => number * 2))

    const cancel = new AbortController()
    const hanging = shop.with({ signal: cancel.signal }).hang()
    await expect.poll(() => signal).toBeDefined()
    cancel.abort(new Error('the user has left'))
    await expect(hanging).rejects.toThrow('the user has left')
    await expect.poll(() => signal.aborted).toBe(true)
  })

  it("exchange an HttpException, which leaves the caller's breaker closed", async () => {
    const url = await server(callee).ready
    await (await application(callee, url)).provide('passenger', {
      byId(id) {
        if (id !== 1) throw new NotFoundException('no such passenger')
        return 'Ann'
      },
    })
    const options = { timeoutMs: SLOW_MS, breaker: { minCalls: 2 } }
    const passengers = (await application(caller, url)).service('passenger', options)

    for (let call = 0; call < 30; call++)
      await expect(passengers.byId(2)).rejects.toMatchObject({
        code: 'RPC_HTTP_EXCEPTION',
        message: 'no such passenger',
        details: { status: 404 },
      })
    expect(await passengers.byId(1)).toBe('Ann')
  })

  it.each([
    ['Redis', sharedRedis],
    ['etcd', sharedEtcd],
    ['Consul', sharedConsul],
    ['PostgreSQL', sharedPostgres],
    ['MariaDB', sharedMariaDb],
    ['the stand-in for Nacos', startNacosStandIn],
  ])('share a registry in %s', async (_, start) => {
    const { url, stop } = await start()
    onTestFinished(stop)
    const service = `shop-${caller}-${callee}`
    const instance = { service, host: '127.0.0.1', port: 7001, weight: 5, metadata: { 机房: '东' } }
    const registration = await (await registryOf(callee, url)).register(instance)
    const watch = (await registryOf(caller, url)).watch(service)
    await expect.poll(() => watch.current?.instances).toMatchObject([instance])
    await registration.deregister()
    await expect.poll(() => watch.current.instances).toEqual([])
  })
})

it.each(VERSIONS)(
  "keeps a %s provider and consumer working when a service's container znodes are deleted",
  async (version) => {
    const { startServer } = await load('current', 'fenbu/server')
    const running = await startServer({ temporary: true, port: 0, coordination: { reapIntervalMs: 10 } })
    onTestFinished(() => running.close())
    const url = `zookeeper://127.0.0.1:${running.port}`
    // Without periodic checks, which would hide a lost watch.
    const open = (each) => registryOf(each, url, { verifyMs: 600_000 })
    const [current, provider, consumer] = [await open('current'), await open(version), await open(version)]
    const tree = await connect('current', 'fenbu/coordination', url)
    const [service, providers] = ['/fenbu/services/shop', '/fenbu/services/shop/providers']
    const register = (registry, port) => registry.register({ service: 'shop', host: '127.0.0.1', port })
    const watch = consumer.watch('shop')
    const ports = () => watch.current?.instances.map(({ port }) => port)

    const first = await register(current, 7001)
    await expect.poll(ports).toEqual([7001])
    await first.deregister()
    await expect.poll(() => tree.exists(service)).toBeUndefined()
    await expect.poll(ports).toEqual([])

    const second = await register(current, 7002)
    const own = await register(provider, 7003)
    await second.deregister()
    await expect.poll(ports).toEqual([7003])

    // The state after the provider's session has expired and the server has deleted both containers.
    const paths = [`${providers}/${own.instance.id}`, providers, service]
    await tree.multi(paths.map((path) => ({ type: 'delete', path })))
    await expect.poll(() => tree.exists(paths[0])).toBeDefined()
    await own.update({ weight: 7 })
    await expect.poll(() => watch.current.instances).toMatchObject([{ port: 7003, weight: 7 }])
  },
)

it.each(BOTH_WAYS)(
  'the keys that a %s provider has stored are replayed by a %s one',
  async (writer, reader) => {
    const folder = temporaryDirectory()
    const expected = [writer, { data: writer }, `SHOP_SOLD_OUT: ${writer}`, { error: 'SHOP_SOLD_OUT' }]
    for (const version of [writer, reader]) {
      const rpc = { ...(await load(version, 'fenbu/rpc')), ...(await load(version, 'fenbu/registry')) }
      expect(await keyedReplies(rpc, folder, version)).toEqual(expected)
    }
  },
)

it.each([
  ['a server', () => server('current').ready],
  ['Redis', async () => (await sharedRedis()).url],
])('both versions take from one bucket of a shared limit on %s', async (_, start) => {
  const url = await start()
  const limit = {
    type: 'token-bucket',
    perSecond: 0.001,
    burst: 1,
    shared: { name: 'sms', whenStoreDown: 'allow' },
  }
  const outcomes = []
  for (const version of VERSIONS) {
    const { govern, openLimitStore } = await load(version, 'fenbu/governance')
    await using limitStore = await openLimitStore(url, { timeoutMs: SLOW_MS })
    const guard = govern({ limit, limitStore })
    outcomes.push(await guard.run(() => 'sent').catch((error) => error.code))
  }
  expect(outcomes).toEqual(['sent', 'GOVERNANCE_LIMITED'])
})
