// Restarts of fenbu providers under the load of Feign, with the default caches of Spring Cloud and Eureka.
import { readFileSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, it, onTestFinished } from 'vitest'
import { startEurekaServer, startSpringPeer } from '../../examples/java-interop/peers.js'
import { createRpcServer } from '../../src/rpc/index.ts'
import { openSpringRegistry } from '../../src/spring-cloud/index.ts'
import { startRealConsul } from '../interop/real-consul.ts'
import { startRealNacos } from '../interop/real-nacos.ts'
import { startRealZooKeeper } from '../interop/real-zookeeper.ts'

const GUIDE = readFileSync('docs/guide/java.md', 'utf8')

function kept(resource, end = 'close') {
  onTestFinished(() => resource[end](), 30_000)
  return resource
}

it.each([
  ['ZooKeeper', async () => kept(await startRealZooKeeper({ tickMs: 2_000 }), 'stop')],
  ['Consul', async () => kept(await startRealConsul(), 'stop')],
  ['Eureka', async () => kept(await startEurekaServer(), 'kill')],
  ['Nacos', async () => kept(await startRealNacos(), 'stop')],
])(
  'Feign on %s loses no call to a provider that waits as long as the guide says',
  { timeout: 600_000 },
  async (name, start) => {
    const [, seconds] = new RegExp(`^\\| [^|]*${name}[^|]*\\|[^|]*\\| (\\d+) s \\|$`, 'm').exec(GUIDE)
    const discovery = name.toLowerCase()
    const server = await start()
    const address = discovery === 'nacos' ? server.url : `127.0.0.1:${server.port}`
    const url = discovery === 'nacos' ? address : `${discovery}://${address}`
    const startProvider = async (key) => {
      const registry = kept(await openSpringRegistry(url, { registerTimeoutMs: 60_000 }))
      const server = kept(await createRpcServer({ http: {} }))
      await server.provide('order', { buy: (item) => ({ [key]: item }) })
      return { server, registration: await registry.register({ service: 'order', ...server.httpAddress }) }
    }
    const first = await startProvider('first')
    const second = await startProvider('second')
    const spring = kept(await startSpringPeer(discovery, address), 'kill')
    const load = () => spring.ask('load')
    await expect.poll(load, { timeout: 120_000, interval: 500 }).toMatch(/^{first=\d+, second=\d+}$/)

    await startProvider('third')
    await first.registration.deregister()
    let isClosed = false
    const closing = sleep(Number(seconds) * 1_000)
      .then(() => first.server.close())
      .finally(() => (isClosed = true))
    while (!isClosed) expect(await load()).toMatch(/^{(?:(?:first|second|third)=\d+(?:, )?)+}$/)
    await closing
    expect(await load()).toMatch(/^{second=\d+, third=\d+}$/)

    // The caches are on: without the wait, calls fail.
    await second.registration.deregister()
    await second.server.close()
    expect(await load()).toMatch(/RetryableException/)
  },
)
