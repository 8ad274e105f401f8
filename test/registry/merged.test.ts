import { once } from 'node:events'
import { createServer } from 'node:http'
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import { connect } from '../../src/index.ts'
import { mergeLists } from '../../src/registry/core/index.ts'
import { openRegistry } from '../../src/registry/index.ts'
import { FaultProxy } from '../../src/testing/fault-proxy.ts'
import { startServer } from '../../src/testing/index.ts'

const order = (port) => ({ service: 'order', host: '127.0.0.1', port })
let server: Awaited<ReturnType<typeof startServer>>
let serial = 0
beforeAll(async () => {
  server = await startServer({ only: ['coordination'] })
})
afterAll(() => server.close())

const newUrl = () => `${server.url}/merged-${++serial}`

async function open(urls, options = {}) {
  const registry = await openRegistry(urls, { coalesceMs: 5, ...options })
  onTestFinished(() => registry.close())
  return registry
}

async function listWhere(watch, matches) {
  for await (const list of watch) if (matches(list)) return list
}

describe('a list of registries', () => {
  it('registers in all under one id, and lists each instance of any of them once', async () => {
    const [old, next] = [newUrl(), newUrl()]
    const [both, onlyOld, onlyNext] = [await open(`${old},${next}`), await open(old), await open([next])]
    const registration = await both.register(order(7001))
    for (const single of [onlyOld, onlyNext])
      expect((await single.watch('order').ready()).instances).toEqual([registration.instance])
    await onlyOld.register(order(7002))
    await onlyNext.register({ ...order(7003), service: 'stock' })
    await onlyNext.register(order(7003))
    const watch = both.watch('order')
    await registration.update({ weight: 5 })
    const { instances } = await listWhere(
      watch,
      (list) => list.source === 'live' && list.instances.some(({ weight }) => weight === 5),
    )
    expect(instances.map(({ port }) => port).sort()).toEqual([7001, 7002, 7003])
    expect(await both.services()).toEqual(['order', 'stock'])
    expect(both.status()).toMatchObject({ state: 'connected', registrations: { total: 1, verified: 1 } })
    await registration.deregister()
    await listWhere(watch, (list) => list.instances.length === 2)
    await both.close()
    expect(() => both.watch('order')).toThrow(expect.objectContaining({ code: 'REGISTRY_CLOSED' }))
  })

  it('follows the other while one is down, and withdraws a registration that one does not confirm', async () => {
    const proxy = await FaultProxy.open({ host: '127.0.0.1', port: Number(new URL(server.url).port) })
    onTestFinished(() => proxy.close())
    proxy.refuseConnections()
    const up = newUrl()
    const [both, single] = [await open([`fenbu://127.0.0.1:${proxy.address.port}`, up]), await open(up)]
    const { instance } = await single.register(order(7001))
    expect(await both.watch('order').ready()).toMatchObject({ source: 'kept', instances: [instance] })
    expect(both.status()).toMatchObject({ state: 'suspended', doubtful: { order: 'kept' } })
    await expect(both.register(order(7002), { timeoutMs: 200 })).rejects.toMatchObject({
      code: 'REGISTRY_UNREACHABLE',
    })
    await listWhere(single.watch('order'), (list) => list.instances.length === 1)
    proxy.acceptConnections()
    await listWhere(both.watch('order'), (list) => list.source === 'live')
  })

  it('drops an instance that leaves one registry while the other is down', async () => {
    const proxy = await FaultProxy.open({ host: '127.0.0.1', port: Number(new URL(server.url).port) })
    onTestFinished(() => proxy.close())
    const [old, next] = [newUrl(), newUrl()]
    const provider = await open([old, next])
    const [leaving, staying] = [await provider.register(order(7001)), await provider.register(order(7002))]
    const { instance: onlyOld } = await (await open(old)).register(order(7003))
    const proxied = `fenbu://127.0.0.1:${proxy.address.port}${new URL(old).pathname}`
    const watch = (await open([proxied, next])).watch('order')
    await listWhere(watch, (list) => list.source === 'live')
    await proxy.close()
    await listWhere(watch, (list) => list.source === 'kept')
    await leaving.deregister()
    await staying.update({ weight: 5 })
    const { instances } = await listWhere(watch, (list) => list.instances.some(({ weight }) => weight === 5))
    expect(instances.map(({ id }) => id).sort()).toEqual([staying.instance.id, onlyOld.id].sort())
  })

  it('gives an application its rules, and no locks unless their engine is named', async () => {
    const app = await connect({ registry: [newUrl(), newUrl()] })
    onTestFinished(() => app.close())
    await expect.poll(() => app.status.governance.rules?.version, { timeout: 60_000 }).toBe(0)
    expect(() => app.locks).toThrow(expect.objectContaining({ code: 'APP_NOT_CONNECTED' }))
  })

  it('prefers live records to stale ones, and a draining record to one that is up', () => {
    const at = (id, port, state = 'up') => ({ id, host: 'h', port, state })
    const merged = mergeLists([
      { source: 'kept', instances: [at('a', 1), at('restarted', 2), at('c', 3)] },
      { source: 'live', instances: [at('b', 2), at('a', 1)] },
      { source: 'live', instances: [at('a', 1, 'draining')] },
    ])
    expect(merged).toEqual({ source: 'kept', instances: [at('a', 1, 'draining'), at('b', 2), at('c', 3)] })
  })
})

describe('a registry URL', () => {
  it('of Consul that leads to another HTTP server fails at connect', async () => {
    const other = createServer((_request, response) => response.writeHead(404).end('no such page'))
    await once(other.listen(0, '127.0.0.1'), 'listening')
    onTestFinished(() => void other.close())
    const connecting = connect(`consul://127.0.0.1:${other.address().port}`, { timeoutMs: 60_000 })
    await expect(connecting).rejects.toThrow('no such page (HTTP status 404)')
  })

  it.each([
    [[], 'OPTION_INVALID', '1 to 8'],
    [['static:', 7], 'ENGINE_URL_INVALID', 'is not a URL'],
    ['redis://127.0.0.1:1,127.0.0.1:2', 'ENGINE_URL_INVALID', 'several hosts need ?sentinel='],
    ['redis://127.0.0.1:1?cluster=yes', 'ENGINE_URL_INVALID', '?cluster=true'],
    ['redis://127.0.0.1:1/2?cluster=true', 'ENGINE_URL_INVALID', 'only database 0'],
    ['redis://127.0.0.1:1?sentinel=a&password=secret', 'ENGINE_URL_INVALID', 'a parameter is unknown'],
    ['redis://127.0.0.1:1?namespace={a}', 'ENGINE_URL_INVALID', 'the namespace is invalid'],
    ['redis://127.0.0.1:1/shop', 'ENGINE_URL_INVALID', 'for a namespace write ?namespace=shop'],
    ['etcd://127.0.0.1:1/a/../b', 'ENGINE_URL_INVALID', 'the namespace is invalid'],
    ['consul://127.0.0.1:1?token=secret', 'ENGINE_URL_INVALID', 'write consul://token@host'],
    ['consul://secret%0A@127.0.0.1:1', 'ENGINE_URL_INVALID', 'printable ASCII'],
  ])('%j is refused with %s', async (url, code, text) => {
    const error = await openRegistry(url).catch((thrown) => thrown)
    expect(error).toMatchObject({ code, message: expect.stringContaining(text) })
    expect(error.message).not.toContain('secret')
  })
})
