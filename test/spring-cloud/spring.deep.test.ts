import { createServer } from 'node:http'
import { expect, it, onTestFinished } from 'vitest'
import { startSpringPeer } from '../../examples/java-interop/peers.js'
import { createRpcServer } from '../../src/rpc/index.ts'
import { createSpringClient, openSpringRegistry } from '../../src/spring-cloud/index.ts'
import { startServer } from '../../src/testing/index.ts'
import { listening } from '../dubbo/recording.ts'
import { startRealConsul } from '../interop/real-consul.ts'

function kept(resource, end = 'close') {
  onTestFinished(() => resource[end](), 30_000)
  return resource
}

it.each([
  ['zookeeper', async () => kept(await startServer({ only: ['coordination'], tickMs: 2_000 }))],
  ['consul', async () => kept(await startRealConsul(), 'stop')],
])(
  'calls, and is called by, a real Spring Cloud service on %s',
  { timeout: 600_000 },
  async (discovery, start) => {
    const engine = await start()
    const registry = kept(await openSpringRegistry(engine.url, { sessionTimeoutMs: 30_000 }))
    const provider = kept(await createRpcServer({ http: {} }))
    await provider.provide('order', { buy: (item) => ({ item }) })
    await registry.register({ service: 'order', ...provider.httpAddress })
    const spring = kept(await startSpringPeer(discovery, `127.0.0.1:${engine.port}`), 'kill')
    expect(await spring.ask('HHKB键盘')).toBe('{item=HHKB键盘}')

    const listed = async (count) => {
      for await (const list of registry.watch('inventory')) if (list.instances.length === count) return
    }
    await listed(1)
    const client = kept(createSpringClient({ registry, timeoutMs: 30_000 }))
    const inventory = client.service('inventory', { metadata: { tenant: 't1' }, loadBalance: 'round-robin' })
    expect(await (await inventory.fetch('/stock/键盘')).json()).toEqual({
      item: '键盘',
      left: 7,
      tenant: 't1',
    })
    for (const status of [201, 404, 503]) {
      const response = await inventory.fetch(`/status/${status}`, { method: 'POST', body: '键盘' })
      expect([response.status, await response.text()]).toEqual([status, '键盘'])
    }

    // A second instance takes over when the first is killed under load.
    const second = kept(await listening(createServer((_request, response) => response.end('{"left":1}'))))
    await registry.register({ service: 'inventory', host: '127.0.0.1', port: second.port })
    await listed(2)
    const left = async () => (await (await inventory.fetch('/stock/x')).json()).left
    let [fromSpring, afterwards, killing] = [0, 0, undefined]
    const caller = async () => {
      while (afterwards < 100) {
        if ((await left()) === 7 && ++fromSpring === 30) killing = spring.kill()
        if (killing) afterwards++
      }
    }
    await Promise.all(Array.from({ length: 8 }, caller))
    await killing
    expect(await left()).toBe(1)
  },
)
