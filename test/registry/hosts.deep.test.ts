import { describe, expect, it, onTestFinished } from 'vitest'
import { openConsul } from '../../src/platform/engines/consul/index.ts'
import { etcdKey, openEtcd } from '../../src/platform/engines/etcd/index.ts'
import { openRegistry } from '../../src/registry/index.ts'
import { FaultProxy } from '../../src/testing/fault-proxy.ts'
import { refusedAddress } from '../free-port.ts'
import { startRealEtcd } from '../interop/real-etcd.ts'
import { sharedConsul, sharedEtcd } from '../interop/shared-engines.ts'

const order = (port) => ({ service: 'order', host: '127.0.0.1', port })

async function open(url, options = {}) {
  const registry = await openRegistry(url, {
    verifyMs: 600_000,
    coalesceMs: 10,
    sessionTimeoutMs: 3_000,
    ...options,
  })
  onTestFinished(() => registry.close())
  return registry
}

async function untilPorts(watch, count) {
  for await (const { instances, source } of watch)
    if (instances.length === count && source === 'live') return instances.map(({ port }) => port).sort()
}

async function proxyOf(url) {
  const proxy = await FaultProxy.open({ host: '127.0.0.1', port: Number(new URL(url).port) })
  onTestFinished(() => proxy.close())
  return proxy
}

describe.each([
  ['etcd', sharedEtcd],
  ['consul', sharedConsul],
])('with several hosts of %s', (scheme, shared) => {
  it('skips a dead host, and fails over from one that stops responding', async () => {
    const { url } = await shared()
    const [proxy, namespace] = [await proxyOf(url), `silent-${process.pid}`]
    const several = await open(
      `${scheme}://${await refusedAddress()},127.0.0.1:${proxy.address.port},${new URL(url).host}/${namespace}`,
    )
    const direct = await open(`${url}/${namespace}`)
    const registration = await several.register(order(7001))
    const watch = several.watch('order')
    expect(await untilPorts(watch, 1)).toEqual([7001])
    proxy.pause()
    await direct.register(order(7002))
    expect(await untilPorts(watch, 2)).toEqual([7001, 7002])
    await registration.update({ weight: 5 }, { timeoutMs: 60_000 })
    await direct.register(order(7003))
    expect(await untilPorts(watch, 3)).toEqual([7001, 7002, 7003])
  })
})

describe('a watch on etcd', () => {
  it('sees changes whose revisions were compacted while it was disconnected, and later ones', async () => {
    const server = await startRealEtcd()
    onTestFinished(() => server.stop())
    const [proxy, provider, admin] = [await proxyOf(server.url), await open(server.url), openEtcd(server.url)]
    onTestFinished(() => admin.close())
    // With such a lease no probe notices the gap, so only the watch can report the change.
    const consumer = await open(`etcd://127.0.0.1:${proxy.address.port}`, { sessionTimeoutMs: 1_800_000 })
    await consumer.ready()
    const watch = consumer.watch('order')
    await watch.ready()
    proxy.refuseConnections()
    await proxy.dropConnections()
    await provider.register(order(7001))
    const { header } = await admin.call('kv/put', etcdKey('other'))
    await admin.call('kv/compaction', { revision: header.revision, physical: true })
    proxy.acceptConnections()
    expect(await untilPorts(watch, 1)).toEqual([7001])
    await provider.register(order(7002))
    expect(await untilPorts(watch, 2)).toEqual([7001, 7002])
  })
})

describe('a registry on Consul', () => {
  it('separates services that get the same name there, and follows maintenance mode', async () => {
    const url = `${(await sharedConsul()).url}/names`
    const [registry, admin] = [await open(url), openConsul(url)]
    onTestFinished(() => admin.close())
    const names = ['a/b', 'a.b', 'A-b', '订单']
    const metadata = { 说明: '键盘"\\'.repeat(200) }
    for (const [at, service] of names.entries())
      await registry.register({ ...order(7001 + at), service, metadata })
    for (const [at, service] of names.entries())
      expect((await registry.watch(service).ready()).instances).toMatchObject([{ port: 7001 + at, metadata }])
    expect(await registry.services()).toEqual(names.toSorted())
    expect(Object.values(registry.status().ignored)).toEqual([0, 0, 0, 0, 0])
    const [{ instance }] = [await registry.register(order(7001)), await registry.register(order(7002))]
    const watch = registry.watch('order')
    await untilPorts(watch, 2)
    await admin.put(`agent/service/maintenance/names-order:${instance.id}?enable=true`, undefined)
    expect(await untilPorts(watch, 1)).toEqual([7002])
  })
})
