// The behaviour that only Nacos has, for the stand-in and for real servers.
import { randomUUID } from 'node:crypto'
import { once } from 'node:events'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { createDubboClient, createDubboServer, openDubboRegistry } from '../../src/dubbo/index.ts'
import { rulesFromUrl } from '../../src/governance/index.ts'
import { openRuleStore } from '../../src/governance/rules/url-rules.ts'
import { connect } from '../../src/index.ts'
import { readConfig } from '../../src/platform/engines/nacos/index.ts'
import { openRegistry } from '../../src/registry/index.ts'
import { currentCall } from '../../src/rpc/index.ts'
import { openSpringRegistry } from '../../src/spring-cloud/index.ts'
import { kept } from '../dubbo/stand-ins.ts'
import { describeRuleEngine } from '../governance/rule-engine-contract.ts'
import { timeoutRules } from '../governance/rule-source-contract.ts'
import { recordWarnings } from '../workflow/setup.ts'
import { editConfig, editInstance, listedAt, registerForeign, sessionAt } from './operator.ts'
import { behindProxy, freeNacosPort, portOf } from './ports.ts'

/** No periodic read, which would hide a missed notification. */
const OPTIONS = {
  cacheFolder: false,
  coalesceMs: 10,
  verifyMs: 600_000,
  confirmGraceMs: 0,
  registerTimeoutMs: 60_000,
  changeTimeoutMs: 60_000,
}
const LOCAL = { host: '127.0.0.1', port: 7001 }

const unique = (prefix: string) => `${prefix}${randomUUID().slice(0, 8)}`
const shows = (watch, field: string) =>
  expect.poll(() => watch.current?.instances.map((one) => one[field]).sort())

export function describeNacos(name: string, start, { isRnacos = false } = {}): void {
  describe(name, () => {
    let server: { url: string; stop(): Promise<unknown> }
    beforeAll(async () => {
      server = await start()
    }, 1_800_000)
    afterAll(() => server?.stop())

    const open = async (options = {}, url = server.url, how = openRegistry) =>
      kept(await how(url, { ...OPTIONS, ...options }))

    describe("fenbu's layout", () => {
      it('shows a service under its own name, and a weight of 100 as 1', async () => {
        const [registry, service] = [await open(), unique('order-')]
        await registry.register({ service, ...LOCAL })
        await registry.register({ service, ...LOCAL, port: 7002, weight: 7 })
        const listed = await listedAt(server.url, service)
        expect(listed.map(({ port, weight }) => [port, weight.toFixed(2)]).sort()).toEqual([
          [7001, '1.00'],
          [7002, '0.07'],
        ])
      })

      it('serves a name that Nacos would refuse, and two versions at one address', async () => {
        const [registry, service] = [await open(), unique('订单 @@%41')]
        const watch = (await open()).watch(service)
        const first = await registry.register({ service, ...LOCAL, weight: 7 })
        await registry.register({ service, ...LOCAL, version: '2.0.0', weight: 300 })
        await shows(watch, 'weight').toEqual([300, 7])
        expect(await registry.services()).toContain(service)

        await first.deregister()
        await shows(watch, 'version').toEqual(['2.0.0'])
      })

      it('separates namespaces and groups, and lists no service of another framework', async () => {
        const [service, foreign] = [unique('order-'), unique('java-')]
        const base = server.url.replace(/(:\d+)\/.*/, '$1')
        const namespace = unique('n')
        await (await open({}, `${base}/${namespace}?group=blue`)).register({ service, ...LOCAL })
        await registerForeign(`${base}/${namespace}?group=blue`, foreign, { port: 8080 })
        await expect.poll(() => listedAt(`${base}/${namespace}?group=blue`, foreign)).toHaveLength(1)

        const servicesAt = async (rest) => (await open({}, base + rest)).services()
        expect(await servicesAt(`?namespace=${namespace}&group=blue`)).toEqual([service])
        expect(await servicesAt(`/${namespace}`)).toEqual([])
        expect(await servicesAt('?group=blue')).not.toContain(service)
      })

      it('follows an operator who weights, disables and enables an instance', async () => {
        const [registry, service] = [await open(), unique('order-')]
        await registry.register({ service, ...LOCAL })
        const watch = (await open()).watch(service)
        const [listed] = await listedAt(server.url, service)

        for (const [change, weights] of [
          [{ weight: 2.5 }, [250]],
          [{ weight: 0 }, [0]],
          [{ enabled: false }, []],
          [{ weight: 3 }, [300]],
        ]) {
          await editInstance(server.url, service, listed, change)
          await shows(watch, 'weight').toEqual(weights)
        }
      })

      if (!isRnacos)
        it('deploys a new version while its address is disabled, and shows it once that is enabled', async () => {
          const [warnings, service] = [recordWarnings(), unique('order-')]
          const watch = (await open()).watch(service)
          const old = await (await open()).register({ service, ...LOCAL })
          const [listed] = await listedAt(server.url, service)
          await editInstance(server.url, service, listed, { enabled: false })
          await shows(watch, 'version').toEqual([])

          await old.deregister()
          await (await open()).register({ service, ...LOCAL, version: '2.0.0' })
          expect(warnings.mock.calls).toEqual([
            [expect.stringContaining('operator has disabled'), expect.anything()],
          ])

          // The console sends the metadata of the old version again.
          await editInstance(server.url, service, listed, { enabled: true })
          await shows(watch, 'version').toEqual(['2.0.0'])
        })

      if (!isRnacos)
        it("names the server's setting when the metadata is too long, and keeps the other instances", async () => {
          const [registry, service] = [await open(), unique('order-')]
          const other = await registry.register({ service, ...LOCAL, metadata: { text: 'x'.repeat(750) } })
          const long = { service, ...LOCAL, port: 7002, metadata: { text: 'x'.repeat(1_000) } }
          await expect(registry.register(long)).rejects.toMatchObject({
            code: 'REGISTRY_REFUSED',
            message: expect.stringContaining('nacos.naming.service.metadata.length'),
          })
          await expect.poll(() => registry.status().registrations.total).toBe(1)
          await other.update({ weight: 5 })
          await shows(registry.watch(service), 'weight').toEqual([5])
        })
    })

    describe('its connection', () => {
      it('passes over a member that is down, and moves its instances and watches when one is lost', async () => {
        const members = [kept(await behindProxy(server.url)), kept(await behindProxy(server.url))]
        const ports = [await freeNacosPort(), ...members.map(({ url }) => portOf(url))]
        const url = server.url.replace(/127\.0\.0\.1:\d+/, ports.map((port) => `127.0.0.1:${port}`).join(','))
        const [registry, service] = [await open({}, url), unique('order-')]
        await registry.register({ service, ...LOCAL })
        const watch = registry.watch(service)
        await watch.ready()

        const [used, other] = members.toSorted((a, b) => b.proxy.connections - a.proxy.connections)
        await used.close()
        await expect.poll(() => other.proxy.connections).toBe(1)
        await expect.poll(() => registry.status().registrations).toEqual({ total: 1, verified: 1 })
        await (await open()).register({ service, ...LOCAL, port: 7002 })
        await shows(watch, 'port').toEqual([7001, 7002])
      })

      it.each([
        ['a wrong password', (url) => url.replace(/:[^:@]*@/, ':hunter2@'), 'refuses the login'],
        ['an unknown user', (url) => url.replace(/\/\/[^:]*/, '//nobody'), 'refuses the login'],
        ['no login', (url) => url.replace(/\/\/.*@/, '//'), 'requires a login'],
      ])('reports %s at once, and warns of it', async (_title, change, reason) => {
        const warnings = recordWarnings()
        const registry = await open({}, change(server.url))
        const refused = { code: 'REGISTRY_REFUSED', message: expect.stringContaining(reason) }
        await expect(registry.ready()).rejects.toMatchObject(refused)
        await expect(registry.register({ service: 'order', ...LOCAL })).rejects.toMatchObject(refused)
        expect(registry.status()).toMatchObject({ state: 'down', problem: refused.message })
        expect(warnings.mock.calls).toEqual([[refused.message, { type: 'FenbuConnection' }]])
        expect(JSON.stringify([warnings.mock.calls, registry.status()])).not.toContain('hunter2')
      })
    })

    describe('governance rules', () => {
      describeRuleEngine(name, () => server, { hasCompareAndSet: !isRnacos })

      it('apply to an application only if it asks for them, and follow an edit in the console', async () => {
        const group = unique('g')
        const url = `${server.url}?group=${group}`
        await kept(await openRuleStore(url)).set(timeoutRules(111))
        const rules = kept(await rulesFromUrl(url, { verifyMs: 600_000 }))
        const options = { registry: { cacheFolder: false }, timeoutMs: 60_000 }
        expect(kept(await connect(url, options)).status.rules).toBeUndefined()

        const provider = kept(await connect(url, options))
        await provider.provide('order', { wait: () => once(currentCall().signal, 'abort') })
        const order = kept(await connect(url, { ...options, governance: { rules } })).service('order')
        await expect(order.wait(1)).rejects.toThrow('within 111 ms')

        await editConfig(url, { dataId: 'fenbu.rules', group }, (content) =>
          content.replace(': 111', ': 222'),
        )
        await expect.poll(() => rules.current.book.document).toEqual(timeoutRules(222))
        await expect(order.wait(1)).rejects.toThrow('within 222 ms')
      })
    })

    describe("Dubbo's layout", () => {
      const openDubbo = (options = {}) => open(options, server.url, openDubboRegistry)

      async function provide(service, options, where = {}) {
        const provider = kept(
          await createDubboServer({ registry: await openDubbo(options), drainDelayMs: 0 }),
        )
        await provider.provide(service, { hello: (text) => `hello ${text}` }, where)
        return provider
      }

      it('calls a provider by interface, in its version and group', async () => {
        const service = unique('demo.Greeter')
        const where = { version: '2.0', group: 'blue' }
        await provide(service, {}, where)
        expect(await listedAt(server.url, `providers:${service}:2.0:blue`)).toMatchObject([
          { metadata: { protocol: 'tri', path: service, category: 'providers', ...where } },
        ])

        const registry = await openDubbo()
        expect(await registry.services()).toContain(service)
        const interfaces = { [service]: { hello: 'String hello(String)' } }
        const client = kept(createDubboClient({ registry, interfaces, timeoutMs: 60_000 }))
        expect(await client.service(service, where).hello('键盘')).toBe('hello 键盘')
      })

      it("writes the names of a nested interface as Java does, and finds Java's providers of one", async () => {
        const [outer, app] = [unique('demo.Api'), unique('app-')]
        const [service, escaped] = [`${outer}$V1$Orders`, `${outer}___V1___Orders`]
        const { address } = await provide(service, { app }, { version: '2.0' })
        expect(await listedAt(server.url, `providers:${escaped}:2.0:`)).toMatchObject([
          { metadata: { interface: service, path: service } },
        ])
        expect(await readConfig(await sessionAt(server.url), { dataId: escaped, group: 'mapping' }, {})).toBe(
          app,
        )

        const metadata = { protocol: 'tri', interface: service, path: service }
        await registerForeign(server.url, `providers:${escaped}::`, { port: 1, metadata })
        await registerForeign(server.url, `providers:${service}:3.0:`, { port: 10, metadata })
        await expect.poll(() => listedAt(server.url, `providers:${service}:3.0:`)).toHaveLength(1)
        const registry = await openDubbo()
        await shows(registry.watch(service), 'port').toEqual([1, 10, address.port].sort())
        expect((await registry.services()).filter((name) => name.startsWith(outer))).toEqual([service])
      })

      it('registers by application with exports that all its starts share, and follows an operator there', async () => {
        const [service, app] = [unique('demo.Greeter'), unique('app-')]
        const watch = (await openDubbo()).watch(service)
        await watch.ready()
        await provide(service, { app })
        await provide(service, { app })
        await shows(watch, 'weight').toEqual([100, 100])

        const [first, second] = await listedAt(server.url, app)
        expect(first.metadata['dubbo.metadata.revision']).toBe(second.metadata['dubbo.metadata.revision'])
        expect(await readConfig(await sessionAt(server.url), { dataId: service, group: 'mapping' }, {})).toBe(
          app,
        )

        await editInstance(server.url, app, first, { weight: 3 })
        await shows(watch, 'weight').toEqual([100, 300])
        await editInstance(server.url, app, first, { enabled: false })
        await shows(watch, 'port').toEqual([second.port])
      })

      if (!isRnacos)
        it('keeps every application of a mapping that they change at once, and warns a provider without one', async () => {
          const [warnings, service] = [recordWarnings(), unique('demo.Greeter')]
          const apps = ['a', 'b', 'c'].map(unique)
          await Promise.all(apps.map((app) => provide(service, { app })))
          const mapping = await readConfig(
            await sessionAt(server.url),
            { dataId: service, group: 'mapping' },
            {},
          )
          expect(mapping.split(',').sort()).toEqual(apps)

          await provide(service, {})
          expect(warnings.mock.calls).toEqual([
            [expect.stringContaining('the option app'), { type: 'FenbuDubbo' }],
          ])
        })
    })

    describe("Spring Cloud's layout", () => {
      it('refuses an HTTP port and an RPC port of one process under one name, whichever comes second', async () => {
        const [http, rpc] = [unique('http-'), unique('rpc-')]
        const [spring, native] = [await open({}, server.url, openSpringRegistry), await open()]
        const dubbo = await open({ app: http }, server.url, openDubboRegistry)
        const firsts = Promise.all([
          spring.register({ service: http, ...LOCAL }),
          native.register({ service: rpc, ...LOCAL }),
        ])
        for (const [registry, service] of [
          [spring, rpc],
          [native, http],
          [dubbo, 'demo.Greeter'],
        ])
          await expect(registry.register({ service, ...LOCAL, port: 7002 })).rejects.toMatchObject({
            code: 'REGISTRY_REFUSED',
            message: expect.stringMatching(/Feign .* another name/),
          })

        const [first] = await firsts
        for (const name of [http, rpc]) expect(await listedAt(server.url, name)).toMatchObject([LOCAL])
        await first.deregister()
        await native.register({ service: http, ...LOCAL })
      })

      it("has Nacos's weights, hides a draining instance, and skips the RPC ports of the application", async () => {
        const service = unique('inventory-')
        const registry = await open({}, server.url, openSpringRegistry)
        const watch = registry.watch(service)
        const registration = await registry.register({ service, ...LOCAL, weight: 350 })
        await registerForeign(server.url, service, {
          port: 20880,
          metadata: { 'dubbo.metadata.revision': 'a' },
        })
        await registerForeign(server.url, service, { port: 7430, metadata: { fenbu: '{}' } })
        await registerForeign(server.url, service, { port: 8080, metadata: { weight: '2' } })
        await shows(watch, 'weight').toEqual([200, 350])
        expect(await registry.services()).toContain(service)

        const listed = (await listedAt(server.url, service)).find(({ port }) => port === 7001)
        expect(listed).toMatchObject({ weight: 3.5, metadata: { weight: '4' } })
        await editInstance(server.url, service, listed, { weight: 0.5 })
        await shows(watch, 'weight').toEqual([200, 50])

        await registration.update({ state: 'draining' })
        await shows(watch, 'port').toEqual([8080])
      })
    })
  })
}
