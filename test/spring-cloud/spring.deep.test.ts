import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { createServer } from 'node:http'
import { expect, it, onTestFinished } from 'vitest'
import { startEurekaServer, startSpringPeer } from '../../examples/java-interop/peers.js'
import { createRpcServer } from '../../src/rpc/index.ts'
import { createSpringClient, openSpringRegistry } from '../../src/spring-cloud/index.ts'
import { listening } from '../dubbo/recording.ts'
import { startRealConsul } from '../interop/real-consul.ts'
import { startRealNacos } from '../interop/real-nacos.ts'
import { startRealZooKeeper } from '../interop/real-zookeeper.ts'

const SLOW = { timeout: 60_000, interval: 200 }
/** The second is also what JavaScript prints for 2 ** 60. */
const IDS = [1234567890123456789n, 1152921504606847000n]
const EVICTING = {
  'eureka.server.enable-self-preservation': false,
  'eureka.server.eviction-interval-timer-in-ms': 1_000,
  'eureka.server.response-cache-update-interval-ms': 1_000,
}

function kept(resource, end = 'close') {
  onTestFinished(() => resource[end](), 30_000)
  return resource
}

it.each([
  ['zookeeper', async () => kept(await startRealZooKeeper({ tickMs: 2_000 }), 'stop')],
  ['consul', async () => kept(await startRealConsul(), 'stop')],
  ['eureka', async () => kept(await startEurekaServer(EVICTING), 'kill')],
  ['nacos', async () => kept(await startRealNacos(), 'stop')],
])(
  'calls, and is called by, a real Spring Cloud service on %s',
  { timeout: 600_000 },
  async (discovery, start) => {
    const server = await start()
    const address = discovery === 'nacos' ? server.url : `127.0.0.1:${server.port}`
    const url =
      discovery === 'nacos' ? address : `${discovery}://${address}${discovery === 'consul' ? '/staging' : ''}`
    const options = {
      sessionTimeoutMs: 30_000,
      verifyMs: 500,
      registerTimeoutMs: 60_000,
      changeTimeoutMs: 20_000,
    }
    const registry = kept(await openSpringRegistry(url, options))
    const provide = async (name, weight) => {
      const provider = kept(await createRpcServer({ http: {} }))
      await provider.provide('order', { buy: (item) => ({ [name]: item }), nextId: (id) => BigInt(id) + 1n })
      // Each provider has a connection of its own, without which r-nacos would not remove it.
      const own = kept(await openSpringRegistry(url, options))
      return await own.register({ service: 'order', ...provider.httpAddress, weight })
    }
    await provide('light', 100)
    const heavy = await provide('heavy', 300)
    const properties = {
      // `restart.deep.test.ts` keeps the default caches.
      'spring.cloud.loadbalancer.cache.enabled': false,
      'eureka.client.registry-fetch-interval-seconds': 1,
      'spring.cloud.zookeeper.discovery.metadata.weight': 2,
      'spring.cloud.consul.discovery.metadata.weight': 2,
      'spring.cloud.consul.discovery.query-passing': true,
      'spring.cloud.nacos.discovery.weight': 2,
      'eureka.instance.metadata-map.weight': 2,
      'eureka.instance.appname': 'another-name',
    }
    const spring = kept(await startSpringPeer(discovery, address, properties), 'kill')

    const lightOfEight = async () => {
      const answers = []
      for (let call = 0; call < 8; call++) answers.push(await spring.ask('键盘'))
      expect(answers.filter((answer) => !/^{(light|heavy)=键盘}$/.test(answer))).toEqual([])
      return answers.filter((answer) => answer.includes('light')).length
    }
    await expect.poll(lightOfEight, SLOW).toBe(2)
    await heavy.update({ weight: 0 })
    await expect.poll(lightOfEight, SLOW).toBe(8)
    await heavy.update({ weight: 100 })
    await expect.poll(lightOfEight, SLOW).toBe(4)
    for (const id of IDS) expect(await spring.ask(`${id}`)).toBe(`${id + 1n}`)

    // Feign does not retry a POST, so its calls to a killed provider fail until the lease expires. The others keep theirs.
    const child = spawn('node', ['test/spring-cloud/dying-provider.mjs', url], {
      stdio: ['ignore', 'pipe', 'inherit'],
    })
    onTestFinished(() => void child.kill('SIGKILL'))
    const exit = once(child, 'exit')
    await once(child.stdout, 'data')
    const load = () => spring.ask('load')
    await expect.poll(load, SLOW).toMatch(/^{RetryableException=\d+, (dying=\d+, )?heavy=\d+, light=\d+}$/)
    expect(await exit).toEqual([null, 'SIGKILL'])
    await expect.poll(load, SLOW).toMatch(/^{heavy=\d+, light=\d+}$/)

    const listed = async (count) => {
      for await (const { instances } of registry.watch('inventory'))
        if (instances.filter(({ state }) => state === 'up').length === count) return instances
    }
    expect(await listed(1)).toMatchObject([{ port: spring.port, weight: 200 }])
    const client = kept(createSpringClient({ registry, timeoutMs: 30_000 }))
    const inventory = client.service('inventory', { metadata: { tenant: 't1' }, loadBalance: 'round-robin' })
    expect(await (await inventory.fetch('/stock/键盘')).json()).toEqual({
      item: '键盘',
      left: 7,
      tenant: 't1',
    })
    for (const id of IDS) expect(await (await inventory.fetch(`/id/${id}`)).json()).toBe(id)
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
