// Real Dubbo peers, with Nacos as their registry.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest'
import { DUBBO_VERSIONS, LOOPBACK, startDubboPeer } from '../../examples/java-interop/peers.js'
import { createDubboClient, createDubboServer, openDubboRegistry } from '../../src/dubbo/index.ts'
import { startRealNacos } from '../interop/real-nacos.ts'
import { listedAt } from '../nacos/operator.ts'
import { CLASSIC, hasTriple, itCallsJava, JAVA_CALLS, nodeGreeter } from './contract.ts'
import { GREETER, TYPES } from './greeter.mjs'
import { kept } from './stand-ins.ts'

const SLOW = { timeout: 120_000, interval: 500 }
const OPTIONS = { cacheFolder: false, registerTimeoutMs: 60_000 }

describe.each(Object.keys(DUBBO_VERSIONS))('Dubbo %s on Nacos', { timeout: 600_000 }, (version) => {
  let [nacos, java, registry, client] = []
  const newClient = (ownRegistry) => createDubboClient({ registry: ownRegistry, timeoutMs: 30_000, ...TYPES })

  beforeAll(async () => {
    nacos = await startRealNacos()
    java = await startDubboPeer(nacos.url, { version })
    registry = await openDubboRegistry(nacos.url, OPTIONS)
    const watch = registry.watch(GREETER)
    await vi.waitUntil(() => watch.current?.instances.length === 3, SLOW)
    client = newClient(registry)
  }, 1_800_000)

  afterAll(async () => {
    await java?.kill()
    for (const resource of [client, registry]) await resource?.close()
    await nacos?.stop()
  })

  async function provide(where, implementation, options = {}) {
    const ownRegistry = kept(await openDubboRegistry(nacos.url, { ...OPTIONS, ...options }))
    const server = kept(
      await createDubboServer({ advertiseHost: LOOPBACK, registry: ownRegistry, drainDelayMs: 0, ...TYPES }),
    )
    await server.provide(GREETER, implementation, where)
    return ownRegistry
  }

  describe('fenbu calls Java', () => itCallsJava(version, () => client))

  if (!hasTriple(version)) return

  it('Java calls fenbu by application, with every mapped type', async () => {
    await provide({ group: 'node', version: '2.0' }, nodeGreeter('node'), { app: 'node-app' })
    await expect.poll(() => java.ask('hello node:2.0 x'), SLOW).not.toContain('threw')
    for (const [command, answer] of JAVA_CALLS) expect(await java.ask(command)).toEqual(answer)
  })

  it('Java calls fenbu by interface, and moves to another provider when one is killed', async () => {
    await provide({ group: 'load' }, { hello: () => 'surviving' })
    const child = spawn('node', ['test/dubbo/dying-provider.mjs', nacos.url], {
      stdio: ['ignore', 'pipe', 'inherit'],
    })
    onTestFinished(() => void child.kill('SIGKILL'))
    const exit = once(child, 'exit')
    await once(child.stdout, 'data')

    // Dubbo does not retry a Triple call that was cut off, and may send a few more before it sees the connection close.
    expect(await java.ask('load load 400')).toMatch(/^\{dying=19, failed=\d, surviving=3\d\d\}$/)
    expect(await exit).toEqual([null, 'SIGKILL'])
    expect(await java.ask('parallel load 50')).toBe('{surviving=200}')
  })

  it('no call of fenbu fails while Nacos restarts, and both sides find each other afterwards', async () => {
    const own = await provide({ group: 'restart' }, { hello: () => 'ok' }, { app: 'node-app' })
    await expect.poll(() => java.ask('parallel restart 50'), SLOW).toBe('{ok=200}')

    let isRestarting = true
    const load = async () => {
      while (isRestarting) expect(await client.service(GREETER).repeat('a', 2)).toBe('aa')
    }
    const restart = async () => {
      await nacos.kill()
      await expect.poll(() => own.status().state).toBe('down')
      expect(await java.ask('parallel restart 50')).toBe('{ok=200}')
      await nacos.start()
      await expect.poll(() => own.status().registrations.verified, SLOW).toBe(1)
      await expect.poll(() => listedAt(nacos.url, 'java-peer'), SLOW).toHaveLength(1)
      await expect.poll(() => registry.status(), SLOW).toMatchObject({ state: 'connected', doubtful: {} })
    }
    await Promise.all([load(), load(), restart().finally(() => (isRestarting = false))])

    await provide({ group: 'restart' }, { hello: () => 'new' }, { app: 'node-app' })
    await expect.poll(() => java.ask('parallel restart 50'), SLOW).toMatch(/^{new=\d+, ok=\d+}$/)
  })

  it('in a group, with a token and only by application, fenbu calls Java and survives a kill under load', async () => {
    const settings = { version, group: 'shop', mode: 'instance', token: 'true' }
    const doomed = await startDubboPeer(nacos.url, settings)
    onTestFinished(() => doomed.kill())
    const grouped = kept(await openDubboRegistry(nacos.url, { ...OPTIONS, group: 'shop' }))
    const greeter = kept(newClient(grouped)).service(GREETER, { ...CLASSIC, idempotent: ['repeat'] })
    await expect.poll(() => greeter.repeat('a', 2), SLOW).toBe('aa')
    expect(await listedAt(`${nacos.url}?group=shop`, `providers:${GREETER}::`)).toEqual([])

    const survivor = await startDubboPeer(nacos.url, settings)
    onTestFinished(() => survivor.kill())
    const watch = grouped.watch(GREETER)
    await expect.poll(() => watch.current?.instances.length, SLOW).toBe(6)
    const caller = async () => {
      while (watch.current.instances.length > 3) expect(await greeter.repeat('a', 2)).toBe('aa')
    }
    await Promise.all([
      ...Array.from({ length: 8 }, caller),
      greeter.repeat('a', 2).then(() => doomed.kill()),
    ])
  })
})
