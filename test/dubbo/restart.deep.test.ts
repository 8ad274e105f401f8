// Rolling restarts of fenbu providers under the load of a real Dubbo consumer with default settings.
import { expect, it, onTestFinished } from 'vitest'
import { DUBBO_VERSIONS, LOOPBACK, startDubboPeer } from '../../examples/java-interop/peers.js'
import { createDubboServer, openDubboRegistry } from '../../src/dubbo/index.ts'
import { startServer } from '../../src/testing/index.ts'
import { startRealNacos } from '../interop/real-nacos.ts'
import { hasTriple } from './contract.ts'
import { GREETER } from './greeter.mjs'
import { kept } from './stand-ins.ts'

/** Each changes the list twice. After ten changes, Dubbo begins to delay its notifications. */
const RESTARTS = 8

/** Each returns its URL for fenbu, and its address for Java. */
const REGISTRIES = {
  async ZooKeeper() {
    const { url, port } = kept(await startServer({ only: ['coordination'], tickMs: 2_000 }))
    return [url, `127.0.0.1:${port}`]
  },
  async Nacos() {
    const { url, stop } = await startRealNacos()
    onTestFinished(stop)
    return [url, url]
  },
}

const cases = Object.keys(DUBBO_VERSIONS)
  .filter(hasTriple)
  .flatMap((version) => ['by-interface', 'by-application'].map((group) => [version, group]))
  .flatMap((one) => Object.keys(REGISTRIES).map((name) => [...one, name]))

it.each(cases)(
  'Dubbo %s loses no call to providers that it finds %s on %s',
  { timeout: 600_000 },
  async (version, group, name) => {
    const [url, address] = await REGISTRIES[name]()
    const startProvider = async () => {
      const options = { cacheFolder: false, ...(group === 'by-application' && { app: 'node-app' }) }
      const registry = kept(await openDubboRegistry(url, options))
      const server = kept(await createDubboServer({ advertiseHost: LOOPBACK, registry }))
      const provider = { server, calls: 0 }
      const hello = () => {
        provider.calls++
        return 'ok'
      }
      await server.provide(GREETER, { hello }, { group })
      return provider
    }
    const isCalled = (provider) => expect.poll(() => provider.calls, { timeout: 60_000 }).toBeGreaterThan(0)
    const providers = [await startProvider(), await startProvider()]
    const java = await startDubboPeer(address, { version })
    onTestFinished(() => java.kill())
    await expect.poll(() => java.ask(`hello ${group} x`), { timeout: 60_000, interval: 500 }).toBe('ok')

    const failed = []
    let isRestarting = true
    const load = async () => {
      while (isRestarting) {
        const counts = await java.ask(`parallel ${group} 50`)
        if (counts !== '{ok=200}') failed.push(counts)
      }
    }
    const restart = async () => {
      for (let round = 0; round < RESTARTS; round++) {
        const successor = await startProvider()
        providers.push(successor)
        await isCalled(successor)
        await providers.shift().server.close()
      }
      await isCalled(await startProvider())
    }
    await Promise.all([load(), restart().finally(() => (isRestarting = false))])
    expect(failed).toEqual([])
  },
)
