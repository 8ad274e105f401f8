// Situations that only the stand-in can produce or observe.
import { expect, it, onTestFinished } from 'vitest'
import { openDubboRegistry } from '../../src/dubbo/index.ts'
import { rulesFromUrl } from '../../src/governance/index.ts'
import { openRuleStore } from '../../src/governance/rules/url-rules.ts'
import { replaceConfig } from '../../src/platform/engines/nacos/index.ts'
import { openRegistry } from '../../src/registry/index.ts'
import { kept } from '../dubbo/stand-ins.ts'
import { timeoutRules } from '../governance/rule-source-contract.ts'
import { recordWarnings } from '../workflow/setup.ts'
import { editConfig, listedAt, registerForeign, sessionAt } from './operator.ts'
import { startNacosStandIn } from './stand-in.ts'

const ORDER = { service: 'order', host: '127.0.0.1', port: 7001 }

async function start() {
  const server = await startNacosStandIn()
  onTestFinished(server.stop)
  const open = async (url = server.url, how = openRegistry, options = {}) =>
    kept(await how(url, { cacheFolder: false, coalesceMs: 1, verifyMs: 600_000, ...options }))
  return { server, open }
}

it('logs in once more when its token has expired, for all requests together', async () => {
  const { server, open } = await start()
  const registry = await open()
  await registry.register(ORDER)

  server.expireTokens()
  const lists = await Promise.all(['order', 'a', 'b'].map((service) => registry.watch(service).ready()))
  expect(lists.map(({ instances }) => instances.length)).toEqual([1, 0, 0])
  expect(server.counts).toMatchObject({ login: 2, ConnectionSetupRequest: 1 })
})

it('serves a consumer whose account may only read services, and refuses its registration without a new login', async () => {
  const [{ server, open }, warnings] = [await start(), recordWarnings()]
  await registerForeign(server.url, 'providers:demo.Greeter::', {
    port: 20880,
    metadata: { protocol: 'dubbo' },
  })
  await expect.poll(() => listedAt(server.url, 'providers:demo.Greeter::')).toHaveLength(1)
  const logins = server.counts.login

  const registry = await open(server.consumerUrl, openDubboRegistry)
  expect((await registry.watch('demo.Greeter').ready()).instances).toMatchObject([{ port: 20880 }])
  expect(warnings.mock.calls).toEqual([
    [expect.stringContaining('authorization failed'), { type: 'FenbuRegistry' }],
  ])
  await expect(registry.register(ORDER)).rejects.toMatchObject({ code: 'REGISTRY_REFUSED' })
  expect(server.counts.login).toBe(logins + 1)
})

it('answers a probe of the server, and registers again after it was asked to reconnect', async () => {
  const { server, open } = await start()
  const registry = await open()
  await registry.register(ORDER)

  server.pushToAll('ClientDetectionRequest')
  await expect.poll(() => server.counts.ClientDetectionResponse).toBe(1)
  server.pushToAll('ConnectResetRequest')
  await expect.poll(() => server.counts).toMatchObject({ ConnectionSetupRequest: 2, InstanceRequest: 2 })
  await expect.poll(() => registry.status().registrations.verified).toBe(1)
})

it('ends the subscription of a closed watch, and keeps that of a watch which follows it at once', async () => {
  const { server, open } = await start()
  const registry = await open()
  const first = registry.watch('order')
  await first.ready()
  first.close()
  const second = registry.watch('order')
  await second.ready()

  await registry.register(ORDER)
  await expect.poll(() => second.current.instances).toHaveLength(1)
  second.close()
  await expect.poll(server.subscriptions).toBe(0)
})

it('restores instances, watches and rules after a restart, without a registration that ended meanwhile', async () => {
  const { server, open } = await start()
  const registry = await open(server.url, openRegistry, { confirmGraceMs: 0 })
  const [, ended] = await Promise.all([7001, 7002].map((port) => registry.register({ ...ORDER, port })))
  const [watch, rules] = [
    registry.watch('order'),
    kept(await rulesFromUrl(server.url, { verifyMs: 600_000 })),
  ]
  await Promise.all([watch.ready(), rules.ready()])

  await server.kill()
  await expect.poll(() => registry.status().doubtful).toEqual({ order: 'kept' })
  await ended.deregister()
  await server.start()
  await expect.poll(() => watch.current).toMatchObject({ source: 'live', instances: [{ port: 7001 }] })
  await kept(await openRuleStore(server.url)).set(timeoutRules(5))
  await expect.poll(() => rules.current.version).toBe(1)
})

it('reads version 1 of the stored instances and rules', async () => {
  const { server, open } = await start()
  const record =
    '{"format":1,"id":"a1","service":"订单","host":"127.0.0.1","port":7001,"version":"1.2.0","group":"blue","weight":7,"zone":"","state":"up","registeredMs":5,"metadata":{"tag":"gray"}}'
  const fenbu = `${record}\n${record.replace('a1', 'a2')}`
  await registerForeign(server.url, 'shop:%E8%AE%A2%E5%8D%95', {
    port: 7001,
    weight: 0.07,
    metadata: { fenbu },
  })
  const watch = (await open(server.url, openRegistry, { root: 'shop' })).watch('订单')
  const { format: _, ...instance } = JSON.parse(record)
  await expect.poll(() => watch.current?.instances).toEqual([instance, { ...instance, id: 'a2' }])

  const session = await sessionAt(server.url)
  for (const [dataId, version] of Object.entries({ 'fenbu.rules': 27, 'fenbu.rules.history.6': 26 })) {
    const content = JSON.stringify({ version, atMs: 5, document: timeoutRules(version) })
    await replaceConfig(
      session,
      { dataId, group: 'DEFAULT_GROUP' },
      { before: undefined, content, type: 'json' },
      {},
    )
  }
  const store = kept(await openRuleStore(server.url))
  expect(await store.versions()).toEqual([26, 27])
  expect((await store.read(26)).book.document).toEqual(timeoutRules(26))
})

it('does not log in at a server whose authentication is off', async () => {
  const server = await startNacosStandIn({ hasLogin: false })
  onTestFinished(server.stop)
  await kept(await openRegistry(server.url.replace('//', '//nacos:nacos@'))).register(ORDER)
  expect(server.counts.login).toBeUndefined()
})

it('warns, and still starts, when the HTTP port of another program takes its name', async () => {
  const [{ server, open }, warnings] = [await start(), recordWarnings()]
  await (await open(server.url, openRegistry, { verifyMs: 10 })).register(ORDER)
  await registerForeign(server.url, 'order', { port: 8080 })

  await expect
    .poll(() => warnings.mock.calls)
    .toEqual([[expect.stringContaining('HTTP port 127.0.0.1:8080'), expect.anything()]])
  await (await open()).register({ ...ORDER, port: 7002 })
  expect(warnings.mock.calls).toHaveLength(2)
})

it('keeps a version in the history after a typo in the console has damaged the rules in force', async () => {
  const { server } = await start()
  const store = kept(await openRuleStore(server.url))
  await store.set(timeoutRules(1))
  await editConfig(server.url, { dataId: 'fenbu.rules', group: 'DEFAULT_GROUP' }, (content) => `${content},`)

  expect(await store.rollback(1)).toBe(2)
  const records = await Promise.all((await store.versions()).map((version) => store.read(version)))
  expect(records.map(({ book }) => book.document)).toEqual([timeoutRules(1), timeoutRules(1)])
})

it('says that a removal is refused after the password has changed', async () => {
  const { server, open } = await start()
  const registration = await (await open()).register(ORDER)
  server.changePassword()
  await expect(registration.deregister()).rejects.toThrow('refuses the removal')
})
