// The contract of an application that has nothing but a registry URL. Its results are the table of the registry reference:
// run this file with FENBU_WRITE_DOCS=1 to regenerate that.
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import { govern, rulesFromUrl } from '../../src/governance/index.ts'
import { openRuleStore } from '../../src/governance/rules/url-rules.ts'
import { connect } from '../../src/index.ts'
import { fenced } from '../../src/lock/index.ts'
import { startServer } from '../../src/testing/index.ts'
import { firstValue } from '../interop/postgres-failover.ts'
import { startRealPostgres } from '../interop/real-postgres.ts'
import { startRealRedis } from '../interop/real-redis.ts'
import { command } from '../interop/real-redis-topologies.ts'
import { sharedConsul, sharedEtcd, sharedMariaDb, sharedZooKeeper } from '../interop/shared-engines.ts'
import { startNacosStandIn } from '../nacos/stand-in.ts'
import { EXIT, fenbu } from '../tools/cli/command-line.ts'
import { until } from './outage.ts'

const SLOW = ['--timeout-ms', '60000']

/** Each returns a function that gives the URL of a namespace. */
const ENGINES = {
  async fenbu(stops) {
    const server = await startServer({ only: ['coordination'] })
    stops.push(() => server.close())
    return (namespace) => `${server.url}/${namespace}`
  },
  async ZooKeeper() {
    const { url } = await sharedZooKeeper()
    return (namespace) => `${url}/${namespace}`
  },
  async Redis(stops) {
    const server = await startRealRedis(['--appendonly', 'yes', '--appendfsync', 'always'])
    stops.push(() => server.stop())
    await command(server.port, 'hset', 'one:fenbu:id', 'format', '1')
    return (namespace) => `${server.url}?namespace=${namespace}`
  },
  async etcd() {
    const { url } = await sharedEtcd()
    return (namespace) => `${url}/capabilities-${process.pid}/${namespace}`
  },
  async Consul() {
    const { url } = await sharedConsul()
    return (namespace) => `${url}/${namespace}`
  },
  async Nacos(stops) {
    const { url, stop } = await startNacosStandIn()
    stops.push(stop)
    return (namespace) => `${url}/${namespace}`
  },
  async PostgreSQL(stops) {
    // The shared server runs without fsync, which `fenbu doctor` reports as unsafe.
    const { url, stop } = await startRealPostgres(['max_prepared_transactions=100', 'shared_buffers=16MB'])
    stops.push(stop)
    await firstValue(url, 'create schema one; create schema other')
    return (namespace) => `${url}?fenbu_schema=${namespace}`
  },
  async MySQL() {
    const urls = { one: (await sharedMariaDb()).url, other: (await sharedMariaDb()).url }
    return (namespace) => urls[namespace]
  },
}

/** A check either passes, or fenbu refuses it with a typed error. */
const CAPABILITIES = [
  {
    en: 'services, `fenbu services`, `fenbu call`',
    zh: '服务注册与发现、`fenbu services`、`fenbu call`',
    async check({ app, peer, url }) {
      await app.provide('math', { add: (a, b) => a + b }, { methods: ['add'] })
      expect(await peer.service('math', { timeoutMs: 60_000 }).add(1, 2)).toBe(3)
      expect((await fenbu('services', '--registry', url, ...SLOW)).stdout).toContain('math\t127.0.0.1:')
      expect((await fenbu('call', 'math', 'add', '2', '3', '--registry', url, ...SLOW)).stdout).toBe('5\n')
    },
  },
  {
    en: 'live rules, `fenbu rules`',
    zh: '动态规则、`fenbu rules`',
    async check({ peer, url }) {
      await (await openRuleStore(url)).close()
      const folder = await mkdtemp(join(tmpdir(), 'fenbu-rules-'))
      onTestFinished(() => rm(folder, { recursive: true }))
      const file = join(folder, 'rules.json')
      const rules = [{ service: 'price', mock: { type: 'value', value: 42 } }]
      await writeFile(file, JSON.stringify({ format: 1, rules }))
      expect((await fenbu('rules', 'set', file, '--registry', url, ...SLOW)).stdout).toContain(
        'version 1 is active',
      )
      await until(() => peer.status.governance.rules?.version === 1)
      expect(await peer.service('price').of('HHKB')).toBe(42)
      expect(JSON.parse((await fenbu('rules', 'get', '--registry', url, ...SLOW)).stdout).rules).toEqual(
        rules,
      )
    },
  },
  {
    en: 'namespaces',
    zh: '命名空间',
    async check({ app, otherUrl, name }) {
      await app.registry.register({ service: 'private', host: '127.0.0.1', port: 7001 })
      const other = await open(otherUrl)
      onTestFinished(() => other.close())
      expect((await other.registry.watch('private').ready()).instances).toEqual([])
      expect(await other.registry.services()).toEqual([])
      if (name === 'PostgreSQL' || name === 'MySQL') return
      const rules = await openRuleStore(otherUrl)
      onTestFinished(() => rules.close())
      expect(await rules.versions()).toEqual([])
    },
  },
  {
    en: '`fenbu doctor`',
    zh: '`fenbu doctor`',
    async check({ url, name }) {
      const { exitCode, stdout } = await fenbu('doctor', url, '--json', ...SLOW)
      expect(JSON.parse(stdout)[0].version).toMatch(
        { ZooKeeper: /3\./, MySQL: /^\d+\.\d+\.\d+/ }[name] ?? new RegExp(`${name}|Valkey`),
      )
      expect(exitCode).toBe(EXIT.OK)
    },
  },
  {
    en: 'locks',
    zh: '分布式锁',
    async check({ app, peer }) {
      // Opens the peer's session, so that the short timeout below does not include connecting.
      await (await peer.lock('sku')).close()
      const lease = await app.lock('sku')
      await expect(peer.lock('sku', { timeoutMs: 100 })).rejects.toMatchObject({ code: 'LOCK_TIMEOUT' })
      await lease.close()
    },
  },
  {
    en: 'fencing tokens',
    zh: 'fencing token',
    async check({ app }) {
      const lease = await app.lock('fenced')
      expect(fenced(lease).token).toBeDefined()
      await lease.close()
    },
  },
  {
    en: 'ids',
    zh: '分布式 ID',
    async check({ app, peer }) {
      const [one, other] = [await app.ids('order'), await peer.ids('order')]
      expect(one.inspect(one.next()).worker).not.toBe(other.inspect(other.next()).worker)
    },
  },
  {
    en: 'cluster-wide rate limits',
    zh: '集群限流',
    async check({ app, peer }) {
      const limit = {
        type: 'token-bucket',
        perSecond: 0.001,
        shared: { name: 'sms', whenStoreDown: 'allow' },
      }
      await govern({ limit, limitStore: app.limitStore }).run(() => {})
      const refused = govern({ limit, limitStore: peer.limitStore }).run(() => {})
      await expect(refused).rejects.toMatchObject({ code: 'GOVERNANCE_LIMITED' })
    },
  },
  {
    en: 'an instance with 64 KiB of metadata',
    zh: '带 64 KiB 元数据的实例',
    async check({ app, peer }) {
      const metadata = Object.fromEntries(Array.from({ length: 64 }, (_, n) => [n, 'x'.repeat(1024)]))
      await app.registry.register({ service: 'large', host: '127.0.0.1', port: 7001, metadata })
      expect((await peer.registry.watch('large').ready()).instances[0].metadata).toEqual(metadata)
    },
  },
]

/** The errors that state a missing capability. Any other is a failure. */
const REFUSALS = ['APP_NOT_CONNECTED', 'ENGINE_WRONG_ROLE', 'LOCK_NOT_FENCED', 'REGISTRY_REFUSED']
const PAGES = {
  en: { path: 'docs/reference/registry.md', head: 'capability', yes: 'yes' },
  zh: { path: 'docs/zh-CN/reference/registry.md', head: '能力', yes: '支持' },
}
const results = new Map(CAPABILITIES.map(({ en }) => [en, []]))

async function open(url) {
  const rules = url.startsWith('nacos:') ? await rulesFromUrl(url) : undefined
  const app = await connect(url, { timeoutMs: 60_000, limits: { timeoutMs: 60_000 }, governance: { rules } })
  const close = app.close.bind(app)
  return Object.assign(app, { close: () => close().then(() => rules?.close()) })
}

describe.each(Object.keys(ENGINES))('an application with only the URL of %s', (name) => {
  const stops = []
  let context: object
  beforeAll(async () => {
    const urlOf = await ENGINES[name](stops)
    const [app, peer] = [await open(urlOf('one')), await open(urlOf('one'))]
    stops.push(() => Promise.all([app.close(), peer.close()]))
    context = { app, peer, name, url: urlOf('one'), otherUrl: urlOf('other') }
  })
  afterAll(async () => {
    for (const stop of stops.toReversed()) await stop()
  })

  it.each(CAPABILITIES)('has $en, or is refused with a typed error', async ({ en, check }) => {
    const refusal = await check(context).catch((error) =>
      REFUSALS.includes(error.code) ? error.code : Promise.reject(error),
    )
    results.get(en).push(refusal)
  })
})

it.each(Object.keys(PAGES))('the table in the %s reference has these results', async (language) => {
  const { path, head, yes } = PAGES[language]
  const row = (cells) => `| ${cells.join(' | ')} |\n`
  const names = Object.keys(ENGINES)
  const rows = CAPABILITIES.map((capability) =>
    row([capability[language], ...results.get(capability.en).map((code) => (code ? `\`${code}\`` : yes))]),
  )
  const table = `${row([head, ...names])}|${'---|'.repeat(names.length + 1)}\n${rows.join('')}`
  const pattern = new RegExp(`^\\| ${head} \\| fenbu .*\\n(?:\\|.*\\n)+`, 'm')
  if (process.env['FENBU_WRITE_DOCS'])
    await writeFile(path, (await readFile(path, 'utf8')).replace(pattern, table))
  expect(pattern.exec(await readFile(path, 'utf8'))?.[0]).toBe(table)
})
