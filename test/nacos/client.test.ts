// Situations that only the stand-in can produce or observe.
import { describe, expect, it, onTestFinished } from 'vitest'
import { openDubboRegistry } from '../../src/dubbo/index.ts'
import { rulesFromUrl } from '../../src/governance/index.ts'
import { openRuleStore } from '../../src/governance/rules/url-rules.ts'
import { nacosFindings, readConfig, replaceConfig } from '../../src/platform/engines/nacos/index.ts'
import { openRegistry } from '../../src/registry/index.ts'
import { openSpringRegistry } from '../../src/spring-cloud/index.ts'
import { kept } from '../dubbo/stand-ins.ts'
import { timeoutRules } from '../governance/rule-source-contract.ts'
import { recordWarnings } from '../workflow/setup.ts'
import { editConfig, listedAt, registerForeign, sessionAt } from './operator.ts'
import { startNacosStandIn } from './stand-in.ts'

const ORDER = { service: 'order', host: '127.0.0.1', port: 7001 }

async function start(options = {}) {
  const server = await startNacosStandIn(options)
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

describe('on a server that reports a failed compare-and-set as a success', () => {
  it('adds its application to a mapping that another one has changed meanwhile', async () => {
    const { server, open } = await start({ reportsConflicts: false })
    const provide = async (app) =>
      (await open(server.url, openDubboRegistry, { app })).register({ ...ORDER, service: 'demo.Stock' })
    await provide('first')
    server.interfere('demo.Stock', (apps) => `${apps},java`)

    await provide('second')
    const mapping = { dataId: 'demo.Stock', group: 'mapping' }
    expect(await readConfig(await sessionAt(server.url), mapping, {})).toBe('first,java,second')
  })

  it('reports rules that another writer has kept from taking effect, and leaves them out of the history', async () => {
    const { server } = await start({ reportsConflicts: false })
    const store = kept(await openRuleStore(server.url))
    await store.set(timeoutRules(1))
    server.interfere('fenbu.rules', () => JSON.stringify({ version: 2, atMs: 5, document: timeoutRules(2) }))

    await expect(store.set(timeoutRules(3))).rejects.toMatchObject({ code: 'GOVERNANCE_RULES_CHANGED' })
    expect((await store.read(2)).book.document).toEqual(timeoutRules(2))
  })

  it('gives a write that never appears an unknown outcome', async () => {
    const { server } = await start()
    server.interfere('entry', () => undefined)
    const [id, change] = [
      { dataId: 'entry', group: 'g' },
      { content: 'a', type: 'text' },
    ]
    await expect(
      replaceConfig(await sessionAt(server.url), id, change, { timeoutMs: 1_000 }),
    ).rejects.toMatchObject({
      code: 'ENGINE_UNREACHABLE',
      outcome: 'unknown',
    })
  })
})

it('keeps rules on a server without the naming service, and refuses that server as a registry', async () => {
  const { server, open } = await start({ hasNaming: false })
  recordWarnings()
  await kept(await openRuleStore(server.url)).set(timeoutRules(5))
  const rules = kept(await rulesFromUrl(server.url))
  await rules.ready()
  expect(rules.current.version).toBe(1)
  expect(await nacosFindings(await sessionAt(server.url), {})).toMatchObject([
    { severity: 'advice', what: expect.stringContaining('no naming service') },
  ])

  await expect((await open()).ready()).rejects.toMatchObject({
    code: 'REGISTRY_REFUSED',
    message: expect.stringContaining('no naming service'),
  })
  const stranger = kept(await openRuleStore(server.url.replace(/:[^:@]*@/, ':hunter2@')))
  await expect(stranger.versions()).rejects.toThrow('refuses the login')
})

it('prefers the current state of an instance to the copy that a crashed member has left', async () => {
  const { server, open } = await start()
  const registration = await (await open()).register({ ...ORDER, weight: 100 })
  const watch = (await open(server.url, openRegistry, { confirmGraceMs: 0 })).watch('order')
  const shown = () =>
    watch.current?.instances.map(({ port, state, weight }) => `${port} ${state} ${weight}`).sort()
  const expire = server.keepCopies()

  await registration.update({ weight: 5 })
  await expect.poll(shown).toEqual(['7001 up 5'])
  await registration.update({ state: 'draining' })
  await expect.poll(shown).toEqual(['7001 draining 5'])

  // The other instance shows that the consumer has read the list again.
  await registration.deregister()
  await (await open()).register({ ...ORDER, port: 7002 })
  await expect.poll(shown).toEqual(['7001 draining 5', '7002 up 100'])
  expire()
  await expect.poll(shown).toEqual(['7002 up 100'])
})

it.each([
  ['order', openRegistry],
  ['order', openSpringRegistry],
  ['providers:order:1.0.0:', openDubboRegistry],
])('registers %s in the cluster of the URL', async (name, how) => {
  const { server, open } = await start()
  await (await open(`${server.url}?cluster=HZ-1`, how)).register({
    ...ORDER,
    version: how === openSpringRegistry ? undefined : '1.0.0',
  })
  expect(server.clustersOf(name)).toEqual(['HZ-1'])
})
