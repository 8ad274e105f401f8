import { mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, afterEach, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest'
import { type CoordinationClient, connect } from '../../src/coordination/internal.ts'
import { parseHosts } from '../../src/platform/engines/index.ts'
import {
  type InstanceList,
  openRegistry,
  type Registry,
  type RegistryOptions,
  type ServiceWatch,
} from '../../src/registry/index.ts'
import { FaultProxy } from '../../src/testing/fault-proxy.ts'

/** A registry of one engine, for the contract that all drivers share. */
export interface RegistryEngine {
  readonly url: string
  /** Ends the process or listener; the data stays. */
  kill(): Promise<void>
  /** Starts it again on the same data and address. */
  start(): Promise<void>
  stop(): Promise<void>
  /** For an engine that does not serve at the port of its URL alone. */
  openProxy?(): Promise<{ readonly url: string; readonly proxy: FaultProxy; close(): Promise<unknown> }>
  /** Raw access to the records of an engine with leases. Those in a tree are reached through a client. */
  plant?(service: string, name: string, data: Uint8Array): Promise<unknown>
  erase?(service: string, id: string): Promise<unknown>
  has?(service: string, id: string): Promise<boolean>
}

/** Short timeouts, so that outages fit into a test, and no periodic check, which would hide a missed event. */
const FAST: RegistryOptions = {
  sessionTimeoutMs: 1_000,
  coalesceMs: 20,
  verifyMs: 60_000,
  confirmGraceMs: 1_500,
  registerTimeoutMs: 60_000,
}

/**
 * The contract of every registry. An engine with sessions has further tests. The slow ones wait for timeouts, and
 * mostly test what all engines share.
 */
export function describeRegistry(
  engineName: string,
  startEngine: () => Promise<RegistryEngine>,
  { hasSessions = true, withSlowTests = true, canErase = true } = {},
): void {
  describe(`the registry on ${engineName}`, () => {
    let engine: RegistryEngine
    let shaky: Awaited<ReturnType<typeof proxyBefore>>
    let proxy: FaultProxy
    const opened: (Registry | CoordinationClient)[] = []
    let serial = 0

    beforeAll(async () => {
      engine = await startEngine()
      shaky = await (engine.openProxy?.() ?? proxyBefore(engine.url))
      proxy = shaky.proxy
    })
    afterAll(async () => {
      await shaky?.close()
      await engine?.stop()
    })
    afterEach(async () => {
      proxy.acceptConnections()
      proxy.resume()
      for (const one of opened.splice(0)) await one.close()
    })

    /** Opens a separate registry client. With `shakyUrl()` it connects through the fault proxy. */
    async function open(options: RegistryOptions = {}, url = engine.url): Promise<Registry> {
      // A short session could expire on a busy machine, and renewals of a short lease would hide a missed event.
      const lease = url === engine.url ? { sessionTimeoutMs: 600_000 } : {}
      const registry = await openRegistry(url, { ...FAST, ...lease, ...options })
      opened.push(registry)
      return registry
    }
    const shakyUrl = (): string => shaky.url
    const rawClient = (): CoordinationClient => {
      const client = connect(engine.url)
      opened.push(client)
      return client
    }
    const service = (): string => `order/${++serial}`
    const folderOf = (name: string): string => `/fenbu/services/${encodeURIComponent(name)}/providers`
    const records = (): Required<Pick<RegistryEngine, 'plant' | 'erase' | 'has'>> => {
      if (!hasSessions) return engine as Required<RegistryEngine>
      const client = rawClient()
      const has = async (name: string, id: string) =>
        (await client.exists(`${folderOf(name)}/${id}`)) !== undefined
      return {
        has,
        erase: (name, id) => client.delete(`${folderOf(name)}/${id}`),
        plant: async (name, id, data) =>
          client[(await has(name, id)) ? 'set' : 'create'](`${folderOf(name)}/${id}`, data),
      }
    }

    it('shows every field of a registered instance to a watch of another process', async () => {
      const [provider, consumer, name] = [await open(), await open(), service()]
      const registration = await provider.register({
        service: name,
        host: '127.0.0.1',
        port: 7001,
        version: '1.2.0',
        group: 'blue',
        weight: 7,
        zone: 'a',
        metadata: { 队列: '键盘' },
      })
      const list = await consumer.watch(name).ready()
      expect(list).toEqual({ service: name, revision: 1, source: 'live', instances: [registration.instance] })
      expect(registration.instance).toMatchObject({ version: '1.2.0', group: 'blue', weight: 7, state: 'up' })
      expect(await consumer.services()).toContain(name)
      // Engines with sessions delete the znodes of a service only at their next scan.
      if (hasSessions) return
      await registration.deregister()
      expect(await consumer.services()).not.toContain(name)
    })

    it('gives an empty list for a service without providers, and reports the first one', async () => {
      const [provider, consumer, name] = [await open(), await open(), service()]
      const watch = consumer.watch(name)
      expect((await watch.ready()).instances).toEqual([])
      await provider.register({ service: name, host: '127.0.0.1', port: 7001 })
      expect(await until(watch, ports)).toEqual([7001])
    })

    it('shows a changed weight, then draining, then the removal', async () => {
      const [provider, consumer, name] = [await open(), await open(), service()]
      const registration = await provider.register({ service: name, host: '127.0.0.1', port: 7001 })
      const watch = consumer.watch(name)
      await registration.update({ weight: 0 })
      expect(await until(watch, (list) => list.instances.find(({ weight }) => weight === 0)?.state)).toBe(
        'up',
      )
      await registration.update({ state: 'draining' })
      expect(
        await until(watch, (list) => list.instances.find(({ state }) => state === 'draining')?.weight),
      ).toBe(0)
      await registration.deregister()
      await registration.deregister()
      expect(await until(watch, (list) => list.instances.length === 0 || undefined)).toBe(true)
      await expect(registration.update({ weight: 1 })).rejects.toMatchObject({
        code: 'REGISTRY_DEREGISTERED',
      })
    })

    if (withSlowTests)
      it('coalesces a burst of changes into few lists', async () => {
        const [provider, consumer, name] = [await open(), await open({ coalesceMs: 200 }), service()]
        const watch = consumer.watch(name)
        await watch.ready()
        const startedMs = performance.now()
        const burst = Array.from({ length: 60 }, (_, n) => 7001 + n)
        await Promise.all(burst.map((port) => provider.register({ service: name, host: '127.0.0.1', port })))
        const last = await until(watch, (list) => (list.instances.length === 60 ? list : undefined))
        const readingsAtMost = Math.ceil((performance.now() - startedMs) / 200) + 2
        expect(last.revision).toBeLessThanOrEqual(Math.min(readingsAtMost, burst.length - 1))
        expect(last.instances.map(({ id }) => id)).toEqual(last.instances.map(({ id }) => id).toSorted())
      })

    it('shares one subscription between watches, and ends those that were closed', async () => {
      const [consumer, name] = [await open(), service()]
      const [first, second] = [consumer.watch(name), consumer.watch(name)]
      expect(await first.ready()).toBe(await second.ready())
      const ended = drainOf(first)
      first.close()
      await ended
      await expect(first.ready()).rejects.toMatchObject({ code: 'REGISTRY_CLOSED' })
      expect((await second.ready()).source).toBe('live')
    })

    it('isolates applications with different roots', async () => {
      const [one, other, name] = [await open({ root: 'one' }), await open({ root: 'other' }), service()]
      await one.register({ service: name, host: '127.0.0.1', port: 7001 })
      expect((await other.watch(name).ready()).instances).toEqual([])
    })

    it('counts and ignores invalid records, and lists them once they are valid', async () => {
      const [provider, consumer, { plant }, name] = [await open(), await open(), records(), service()]
      const { instance } = await provider.register({ service: name, host: '127.0.0.1', port: 7001 })
      const record = (change: object): Uint8Array => bytes({ format: 1, ...instance, id: 'late', ...change })
      await plant(name, 'late', Uint8Array.of(0xff, 0x00))
      await plant(name, 'future', record({ format: 9 }))
      await plant(name, 'stolen', record({}))
      await plant(name, '%zz', record({}))
      const watch = consumer.watch(name)
      expect(portsOf(await watch.ready())).toEqual([7001])
      expect(consumer.status().ignored).toEqual({
        'too-large': 0,
        'not-json': 1,
        'unknown-format': 1,
        'invalid-field': 0,
        'wrong-place': 2,
      })
      await plant(name, 'late', record({ port: 7002 }))
      expect(await until(watch, (list) => (list.instances.length === 2 ? portsOf(list) : undefined))).toEqual(
        [7001, 7002],
      )
    })

    if (canErase)
      it('re-creates a registration that was deleted', async () => {
        const [provider, { erase, has }, name] = [
          await open(hasSessions ? {} : { verifyMs: 100 }),
          records(),
          service(),
        ]
        const { instance } = await provider.register({ service: name, host: '127.0.0.1', port: 7001 })
        await erase(name, instance.id)
        await eventually(async () => (await has(name, instance.id)) || undefined)
        expect(await until((await open()).watch(name), (list) => list.instances[0])).toEqual(instance)
      })

    if (hasSessions)
      it('re-creates its node if another session owns it, so that it outlives that session', async () => {
        const [provider, client, name] = [await open({ verifyMs: 50 }), rawClient(), service()]
        const { instance } = await provider.register({ service: name, host: '127.0.0.1', port: 7001 })
        const path = `${folderOf(name)}/${instance.id}`
        const { data } = await client.get(path)
        await client.multi([
          { type: 'delete', path },
          { type: 'create', path, data, mode: 'ephemeral' },
        ])
        const own = await eventually(async () => {
          const stat = await client.exists(path)
          return stat !== undefined && stat.ephemeralOwner !== client.session?.id ? stat : undefined
        })
        expect(own.ephemeralOwner).not.toBe(0n)
        await client.close()
        expect((await (await open()).watch(name).ready()).instances).toEqual([instance])
      })

    it('registers again under the same id after its session expired', async () => {
      const [provider, name] = [await open({}, shakyUrl()), service()]
      const { instance } = await provider.register({ service: name, host: '127.0.0.1', port: 7001 })
      const watch = (await open()).watch(name)
      await watch.ready()
      proxy.refuseConnections()
      await proxy.dropConnections()
      await until(watch, (list) => list.instances.length === 0 || undefined)
      expect(provider.status().registrations).toEqual({ total: 1, verified: 0 })
      proxy.acceptConnections()
      await until(watch, (list) => list.instances.length === 1 || undefined)
      expect(watch.current?.instances).toEqual([instance])
      await eventually(async () => provider.status().registrations.verified === 1 || undefined)
    })

    if (withSlowTests)
      it('drops the instances of an unresponsive process when its session expires', async () => {
        const [provider, name] = [await open({}, shakyUrl()), service()]
        await provider.register({ service: name, host: '127.0.0.1', port: 7001 })
        const watch = (await open()).watch(name)
        await watch.ready()
        proxy.pause()
        expect(await until(watch, (list) => list.instances.length === 0 || undefined)).toBe(true)
      })

    if (withSlowTests)
      it('keeps the last list while the registry is down, and resumes when it is back', async () => {
        const options = { sessionTimeoutMs: 1_000, confirmGraceMs: 60_000, changeTimeoutMs: 60_000 }
        const [provider, consumer, name] = [await open(options), await open(options), service()]
        const registration = await provider.register({ service: name, host: '127.0.0.1', port: 7001 })
        const watch = consumer.watch(name)
        await watch.ready()
        await engine.kill()
        try {
          const kept = await until(watch, (list) => (list.source === 'kept' ? list : undefined))
          expect(kept.instances).toEqual([registration.instance])
          expect(consumer.status().doubtful).toEqual({ [name]: 'kept' })
        } finally {
          await engine.start()
        }
        await until(watch, (list) => list.source === 'live' || undefined)
        expect(watch.current?.instances).toEqual([registration.instance])
        await registration.update({ weight: 5 })
        expect(await until(watch, (list) => list.instances[0]?.weight === 5 || undefined)).toBe(true)
      })

    if (withSlowTests)
      it('withholds an empty list after a disconnect, and accepts it when a second read agrees', async () => {
        const [provider, consumer, name] = [await open(), await open({}, shakyUrl()), service()]
        const gone = [7001, 7002, 7003].map((port) =>
          provider.register({ service: name, host: '127.0.0.1', port }),
        )
        const registrations = await Promise.all(gone)
        const watch = consumer.watch(name)
        await watch.ready()
        const lists: InstanceList[] = []
        watch.subscribe((list) => lists.push(list))
        proxy.refuseConnections()
        await proxy.dropConnections()
        await until(watch, (list) => list.source === 'kept' || undefined)
        for (const registration of registrations) await registration.deregister()
        proxy.acceptConnections()
        const reconnectedMs = performance.now()
        await until(watch, (list) => (list.source === 'live' && list.instances.length === 0) || undefined)
        expect(performance.now() - reconnectedMs).toBeGreaterThan(FAST.confirmGraceMs! * 0.9)
        expect(lists.map(({ source, instances }) => `${source} ${instances.length}`)).toEqual([
          'kept 3',
          'live 0',
        ])
      })

    if (withSlowTests)
      it('keeps the last list when a partition cuts off all providers but not the consumer', async () => {
        const [provider, consumer, name] = [
          await open({}, shakyUrl()),
          await open({ confirmGraceMs: 60_000 }),
          service(),
        ]
        const registrations = await Promise.all(
          [7001, 7002, 7003].map((port) => provider.register({ service: name, host: '127.0.0.1', port })),
        )
        const watch = consumer.watch(name)
        expect((await watch.ready()).instances).toHaveLength(3)
        const lists: InstanceList[] = []
        watch.subscribe((list) => lists.push(list))
        proxy.refuseConnections()
        await proxy.dropConnections()
        await until(watch, (list) => list.source === 'kept' || undefined)
        proxy.acceptConnections()
        await until(watch, (list) => (list.source === 'live' && list.instances.length === 3) || undefined)
        // Leases can expire and return one by one, and a list that lacks one of three is not suspicious.
        expect(Math.min(...lists.map(({ instances }) => instances.length))).toBeGreaterThanOrEqual(2)
        expect(watch.current?.instances.map(({ id }) => id)).toEqual(
          registrations.map(({ instance }) => instance.id).toSorted(),
        )
      })

    if (withSlowTests)
      it('removes the last instance of a service at once when it is deregistered, draining or not', async () => {
        const [provider, consumer, name] = [
          await open({ coalesceMs: 1_000, changeTimeoutMs: 60_000 }),
          await open(),
          service(),
        ]
        const registration = await provider.register({ service: name, host: '127.0.0.1', port: 7001 })
        const watch = consumer.watch(name)
        await watch.ready()
        const lists: InstanceList[] = []
        watch.subscribe((list) => lists.push(list))
        await registration.deregister()
        await until(watch, (list) => list.instances.length === 0 || undefined)
        expect(
          lists.map(({ source, instances }) => [source, ...instances.map(({ state }) => state)]),
        ).toEqual([['live', 'draining'], ['live']])
      })

    if (hasSessions)
      it('removes a registration that was withdrawn during an outage that the session survives', async () => {
        const client = connect(shakyUrl(), { sessionTimeoutMs: 4_000 })
        opened.push(client)
        const provider = await open({ coordination: client, changeTimeoutMs: 100 })
        const [consumer, name] = [await open(), service()]
        const registration = await provider.register({ service: name, host: '127.0.0.1', port: 7001 })
        const watch = consumer.watch(name)
        await watch.ready()
        proxy.refuseConnections()
        await proxy.dropConnections()
        await expect(registration.deregister()).rejects.toMatchObject({
          code: 'REGISTRY_UNREACHABLE',
          outcome: 'unknown',
        })
        proxy.acceptConnections()
        await until(watch, (list) => list.instances.length === 0 || undefined)
        expect(client.session?.count).toBe(1)
        await eventually(async () => (provider.status().problem === undefined ? true : undefined))
      })

    it('withdraws a registration that is not confirmed in time, and does not create it later', async () => {
      proxy.refuseConnections()
      const [registry, name] = [await open({ registerTimeoutMs: 150 }, shakyUrl()), service()]
      const description = { service: name, host: '127.0.0.1', port: 7001 }
      for (const options of [{}, { timeoutMs: 100 }])
        await expect(registry.register(description, options)).rejects.toMatchObject({
          code: 'REGISTRY_UNREACHABLE',
          outcome: 'unknown',
          message: expect.stringContaining(`${options.timeoutMs ?? 150} ms; it is withdrawn`),
        })
      await eventually(async () => registry.status().registrations.total === 0 || undefined)
      proxy.acceptConnections()
      await registry.ready()
      expect((await registry.watch(name).ready()).instances).toEqual([])
      await expect(registry.register(description, { timeoutMs: 0 })).rejects.toMatchObject({
        code: 'OPTION_INVALID',
      })
    })

    if (hasSessions)
      it('clears the problem of a registration that timed out once the registry is back', async () => {
        const client = connect(shakyUrl(), { sessionTimeoutMs: 4_000 })
        opened.push(client)
        const registry = await open({ coordination: client, changeTimeoutMs: 100 })
        await registry.ready()
        proxy.refuseConnections()
        await proxy.dropConnections()
        const description = { service: service(), host: '127.0.0.1', port: 7001 }
        await expect(registry.register(description, { timeoutMs: 100 })).rejects.toMatchObject({
          code: 'REGISTRY_UNREACHABLE',
        })
        await eventually(async () => registry.status().registrations.total === 0 || undefined)
        expect(registry.status().problem).toBeDefined()
        proxy.acceptConnections()
        await eventually(async () => (registry.status().problem === undefined ? true : undefined))
      })

    if (withSlowTests)
      it('accepts the removal of draining instances at once, even after a disconnect', async () => {
        const [provider, consumer, name] = [await open(), await open({}, shakyUrl()), service()]
        const registration = await provider.register({ service: name, host: '127.0.0.1', port: 7001 })
        const watch = consumer.watch(name)
        await watch.ready()
        await registration.update({ state: 'draining' })
        await until(watch, (list) => list.instances[0]?.state === 'draining' || undefined)
        const lists: InstanceList[] = []
        watch.subscribe((list) => lists.push(list))
        await proxy.dropConnections()
        await registration.deregister()
        await until(watch, (list) => list.instances.length === 0 || undefined)
        expect(lists.filter(({ instances }) => instances.length === 0).map(({ source }) => source)).toEqual([
          'live',
        ])
      })

    it('starts on the cached list when the registry does not answer, and reports that', async () => {
      const cacheFolder = await temporaryFolder()
      const name = service()
      const { instance } = await (await open()).register({ service: name, host: '127.0.0.1', port: 7001 })
      const earlier = await open({ app: 'shop', cacheFolder }, shakyUrl())
      await earlier.watch(name).ready()
      await earlier.close()
      proxy.refuseConnections()
      const later = await open({ app: 'shop', cacheFolder }, shakyUrl())
      expect(later.status()).toMatchObject({ state: 'down', cache: 'filled' })
      const watch = later.watch(name)
      expect(await watch.ready()).toMatchObject({ source: 'cached', instances: [instance] })
      expect(later.status().doubtful).toEqual({ [name]: 'cached' })
      proxy.acceptConnections()
      await until(watch, (list) => list.source === 'live' || undefined)
      expect(watch.current?.instances).toEqual([instance])
    })

    it('ignores a damaged cache file with a warning, and rewrites it', async () => {
      const cacheFolder = await temporaryFolder()
      const name = service()
      await (await open()).register({ service: name, host: '127.0.0.1', port: 7001 })
      const first = await open({ app: 'shop', cacheFolder })
      await first.watch(name).ready()
      await first.close()
      const [file] = await readdir(cacheFolder)
      await writeFile(join(cacheFolder, file!), '{"format":1,')
      const warned = nextWarning()
      const second = await open({ app: 'shop', cacheFolder })
      expect(await warned).toMatchObject({ code: 'REGISTRY_CACHE_CORRUPT' })
      expect(second.status().problem).toContain('cache file')
      await second.watch(name).ready()
      await second.close()
      expect(await readdir(cacheFolder)).toEqual([file])
      expect(await readFile(join(cacheFolder, file!), 'utf8')).toContain('"port":7001')
    })

    it('waits for the registry until the signal aborts', async () => {
      proxy.refuseConnections()
      const registry = await open({}, shakyUrl())
      const reason = new Error('enough')
      const signal = AbortSignal.any([AbortSignal.timeout(100), AbortSignal.abort(reason)])
      await expect(registry.ready({ signal })).rejects.toBe(reason)
      await expect(registry.watch('order').ready({ signal })).rejects.toBe(reason)
      await expect(
        registry.register({ service: 'order', host: '127.0.0.1', port: 7001 }, { signal }),
      ).rejects.toBe(reason)
      const later = AbortSignal.timeout(50)
      await expect(registry.watch('order').ready({ signal: later })).rejects.toMatchObject({
        name: 'TimeoutError',
      })
      await expect(registry.watch('order').ready({ timeoutMs: 50 })).rejects.toMatchObject({
        code: 'REGISTRY_UNREACHABLE',
      })
      expect(registry.status()).toMatchObject({ state: 'down', registrations: { total: 0 } })
    })

    it('removes its registrations when it is closed', async () => {
      const [provider, { has }, name] = [await open(), records(), service()]
      const { instance } = await provider.register({ service: name, host: '127.0.0.1', port: 7001 })
      expect(await has(name, instance.id)).toBe(true)
      await provider.close()
      expect(await has(name, instance.id)).toBe(false)
    })

    if (hasSessions)
      it('removes its nodes and refuses calls after close, but leaves a supplied client open', async () => {
        const [client, name] = [rawClient(), service()]
        const provider = await open({ coordination: client })
        const { instance } = await provider.register({ service: name, host: '127.0.0.1', port: 7001 })
        await provider.close()
        expect(await client.exists(`${folderOf(name)}/${instance.id}`)).toBeUndefined()
        await expect(
          provider.register({ service: name, host: '127.0.0.1', port: 7001 }),
        ).rejects.toMatchObject({ code: 'REGISTRY_CLOSED' })
        expect(() => provider.watch(name)).toThrow(expect.objectContaining({ code: 'REGISTRY_CLOSED' }))
      })

    it('writes the latest lists into the cache file before it is closed', async () => {
      const cacheFolder = await temporaryFolder()
      const [provider, first, last] = [await open(), service(), service()]
      await provider.register({ service: first, host: '127.0.0.1', port: 7001 })
      await provider.register({ service: last, host: '127.0.0.1', port: 7002 })
      const consumer = await open({ app: 'shop', cacheFolder })
      await consumer.watch(first).ready()
      await consumer.watch(last).ready()
      await consumer.close()
      const [file] = await readdir(cacheFolder)
      const text = await readFile(join(cacheFolder, file!), 'utf8')
      expect(text).toContain('"port":7001')
      expect(text).toContain('"port":7002')
    })

    it.each([
      ['a port', { port: 70_000 }],
      ['a weight', { weight: -1 }],
      ['a version', { version: 'new' }],
      ['a service name', { service: '' }],
      ['metadata', { metadata: { a: 1 as unknown as string } }],
    ])('refuses %s that is invalid', async (_title, change) => {
      const registry = await open()
      const description = { service: 'order', host: '127.0.0.1', port: 7001, ...change }
      await expect(registry.register(description)).rejects.toMatchObject({ code: 'OPTION_INVALID' })
    })
  })
}

async function proxyBefore(url: string) {
  const [address] = parseHosts(new URL(url).host)
  const proxy = await FaultProxy.open(address!)
  return {
    url: url.replace(/(?<=:)\d+(?=\/|$)/, String(proxy.address.port)),
    proxy,
    close: () => proxy.close(),
  }
}

function portsOf(list: InstanceList): readonly number[] {
  return list.instances.map(({ port }) => port).toSorted()
}

function ports(list: InstanceList): readonly number[] | undefined {
  return list.instances.length > 0 ? portsOf(list) : undefined
}

/** The first result of `look` that is not undefined, for the current list or a later one. */
async function until<Found>(
  watch: ServiceWatch,
  look: (list: InstanceList) => Found | undefined,
): Promise<Found> {
  for await (const list of watch) {
    const found = look(list)
    if (found !== undefined) return found
  }
  throw new Error('the watch ended')
}

async function drainOf(watch: ServiceWatch): Promise<void> {
  for await (const _ of watch);
}

/** Polls for a state that has no event. */
function eventually<Found>(ask: () => Promise<Found | undefined>) {
  return vi.waitUntil(ask, { timeout: 60_000, interval: 5 })
}

function nextWarning(): Promise<Error> {
  return new Promise((resolve) => process.once('warning', resolve))
}

async function temporaryFolder(): Promise<string> {
  const folder = await mkdtemp(join(tmpdir(), 'fenbu-registry-'))
  onTestFinished(() => rm(folder, { recursive: true, force: true }))
  return folder
}

function bytes(value: unknown): Uint8Array {
  return new TextEncoder().encode(JSON.stringify(value))
}
