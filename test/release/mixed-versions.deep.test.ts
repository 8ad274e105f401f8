import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setImmediate as tick } from 'node:timers/promises'
import pg from 'pg'
import { describe, expect, it, onTestFinished } from 'vitest'
import { node } from '../dal/commands.ts'
import { freePort } from '../free-port.ts'
import { sharedConsul, sharedEtcd, sharedPostgres, sharedRedis } from '../interop/shared-engines.ts'
import {
  buildVersions,
  CURRENT,
  commandOf,
  importFrom,
  LATEST_RELEASE,
  OLDER_RELEASES,
  RELEASES,
  releasesSince,
} from './released-build.js'
import { spawnServer } from './server-process.js'

const PACKAGES = await buildVersions()
/** Pairs of a client's version and the version that serves it. Only the latest release must serve a current client. */
const servedClients = (releases) => [
  ...releases.map((release) => [release, 'current']),
  ['current', LATEST_RELEASE],
]
const command = (version, ...args) => node([commandOf(PACKAGES[version]), ...args])
const SLOW_MS = 60_000
const bytes = (text) => new TextEncoder().encode(text)

function temporaryDirectory() {
  const directory = mkdtempSync(join(tmpdir(), 'fenbu-mixed-'))
  onTestFinished(() => rmSync(directory, { recursive: true }))
  return directory
}

function server(version, flags = ['--port', '0', '--data', temporaryDirectory()]) {
  const spawned = spawnServer(PACKAGES[version], flags)
  onTestFinished(() => spawned.stop('SIGKILL'))
  return spawned
}

/** Calls `connect` of an entry point of one version. */
async function connect(version, specifier, ...args) {
  const client = await (await importFrom(PACKAGES[version], specifier)).connect(...args)
  onTestFinished(() => client.close())
  return client
}

const application = (version, url) =>
  connect(version, 'fenbu', url, { timeoutMs: SLOW_MS, registry: { cacheFolder: false } })

async function registryOf(version, url, options = {}) {
  const { openRegistry } = await importFrom(PACKAGES[version], 'fenbu/registry')
  const registry = await openRegistry(url, { registerTimeoutMs: SLOW_MS, ...options })
  onTestFinished(() => registry.close())
  return registry
}

describe.each(servedClients(RELEASES))('a %s client and a %s provider and server', (caller, callee) => {
  it('exchange values, metadata, typed errors, streams, callbacks and cancellations', async () => {
    const url = await server(callee).ready
    const [providerRpc, callerRpc] = await Promise.all(
      [callee, caller].map((version) => importFrom(PACKAGES[version], 'fenbu/rpc')),
    )
    const [Thrown, Caught] = [providerRpc, callerRpc].map((rpc) =>
      rpc.defineError('SHOP_SOLD_OUT', { outcome: 'not-executed' }),
    )
    let signal: AbortSignal | undefined
    await (await application(callee, url)).provide('shop', {
      echo: async (value) => value,
      tenant: async () => providerRpc.currentCall().metadata.tenant,
      buy: async () => {
        throw Thrown('sold out', { left: 0 })
      },
      async *double(numbers) {
        for await (const number of numbers) yield number * 2
      },
      ask: async (question) => await question('?'),
      hang() {
        signal = providerRpc.currentCall().signal
        return new Promise((resolve) => signal.addEventListener('abort', resolve))
      },
    })
    const options = { timeoutMs: SLOW_MS, errors: [Caught], metadata: { tenant: 'east' } }
    const shop = (await application(caller, url)).service('shop', options)

    const value = {
      text: '键盘'.repeat(100_000),
      numbers: [0, -1.5, 2n ** 63n],
      absent: null,
      at: new Date(1e12),
      bytes: Uint8Array.of(0, 255),
      map: new Map([[1, new Set(['a'])]]),
    }
    expect(await shop.echo(value)).toEqual(value)
    expect([...(await shop.echo(Buffer.of(1, 2)))]).toEqual([1, 2])
    expect(await shop.tenant()).toBe('east')
    await expect(shop.buy()).rejects.toMatchObject({
      code: 'SHOP_SOLD_OUT',
      outcome: 'not-executed',
      data: { left: 0 },
    })
    expect(await shop.ask(async (text) => `${text}!`)).toBe('?!')

    const sent = Array.from({ length: 500 }, (_, number) => number)
    async function* numbers() {
      yield* sent
    }
    const received = []
    for await (const number of shop.double(numbers())) received.push(number)
    expect(received).toEqual(sent.map((number) => number * 2))

    const cancel = new AbortController()
    const hanging = shop.with({ signal: cancel.signal }).hang()
    await expect.poll(() => signal).toBeDefined()
    cancel.abort(new Error('the user has left'))
    await expect(hanging).rejects.toThrow('the user has left')
    await expect.poll(() => signal.aborted).toBe(true)
  })

  it('exchange messages through a queue', async () => {
    const url = await server(callee).ready
    const sender = await application(caller, url)
    for (const consumer of [callee, caller]) {
      await sender.queue(`orders-${consumer}`).send({ sku: '键盘' })
      const queue = (await application(consumer, url)).queue(`orders-${consumer}`)
      expect(await new Promise((resolve, reject) => queue.consume(resolve).catch(reject))).toEqual({
        sku: '键盘',
      })
    }
  })
})

it.each(RELEASES)(
  "keeps a provider and a consumer of %s working when a service's container znodes are deleted",
  async (release) => {
    const { startServer } = await importFrom(CURRENT, 'fenbu/server')
    const running = await startServer({ temporary: true, port: 0, coordination: { reapIntervalMs: 10 } })
    onTestFinished(() => running.close())
    const url = `zookeeper://127.0.0.1:${running.port}`
    // Without periodic checks, which would hide a lost watch.
    const open = (version) => registryOf(version, url, { verifyMs: 600_000 })
    const [current, provider, consumer] = [await open('current'), await open(release), await open(release)]
    const tree = await connect('current', 'fenbu/coordination', url)
    const [service, providers] = ['/fenbu/services/shop', '/fenbu/services/shop/providers']
    const register = (registry, port) => registry.register({ service: 'shop', host: '127.0.0.1', port })
    const watch = consumer.watch('shop')
    const ports = () => watch.current?.instances.map(({ port }) => port)

    const first = await register(current, 7001)
    await expect.poll(ports).toEqual([7001])
    await first.deregister()
    await expect.poll(() => tree.exists(service)).toBeUndefined()
    await expect.poll(ports).toEqual([])

    const second = await register(current, 7002)
    const released = await register(provider, 7003)
    await second.deregister()
    await expect.poll(ports).toEqual([7003])

    // The state after the provider's session has expired and the server has deleted both containers.
    const paths = [`${providers}/${released.instance.id}`, providers, service]
    await tree.multi(paths.map((path) => ({ type: 'delete', path })))
    await expect.poll(() => tree.exists(paths[0])).toBeDefined()
    await released.update({ weight: 7 })
    await expect.poll(() => watch.current.instances).toMatchObject([{ port: 7003, weight: 7 }])
  },
)

describe.each(servedClients(releasesSince('cb9c403')))(
  'a %s consumer and a %s provider',
  (consumer, provider) => {
    it.each([
      ['Redis', sharedRedis],
      ['etcd', sharedEtcd],
      ['Consul', sharedConsul],
      ...(['current', ...releasesSince('d5e4cd65')].includes(consumer)
        ? [['PostgreSQL', sharedPostgres]]
        : []),
    ])('share a registry in %s', async (_, start) => {
      const { url } = await start()
      const service = `shop-${consumer}-${provider}`
      const instance = { service, host: '127.0.0.1', port: 7001, weight: 5, metadata: { 机房: '东' } }
      const registration = await (await registryOf(provider, url)).register(instance)
      const watch = (await registryOf(consumer, url)).watch(service)
      await expect.poll(() => watch.current?.instances).toMatchObject([instance])
      await registration.deregister()
      await expect.poll(() => watch.current.instances).toEqual([])
    })
  },
)

it.each([...releasesSince('d5e4cd65').map((release) => [release, 'current']), ['current', LATEST_RELEASE]])(
  'a workflow run that %s has begun is finished by %s, which repeats no step',
  async (first, second) => {
    const pool = new pg.Pool({ connectionString: (await sharedPostgres()).url })
    onTestFinished(() => pool.end())
    async function worker(version) {
      const workflows = await (await importFrom(PACKAGES[version], 'fenbu/workflow')).openWorkflows(pool)
      onTestFinished(() => workflows.close())
      const order = workflows.define('order', async (flow, item) => [
        item,
        await flow.step('reserve', () => version),
        await flow.waitFor('paid'),
        await flow.step('ship', () => version),
      ])
      return { workflows, order }
    }

    const before = await worker(first)
    await before.order.start('order-1', '键盘')
    await expect.poll(() => before.order.status('order-1')).toMatchObject({ state: 'waiting' })
    await before.workflows.close()

    const { order } = await worker(second)
    await order.signal('order-1', 'paid', 199n)
    expect(await order.result('order-1')).toEqual(['键盘', first, 199n, second])
  },
)

it('workflow workers of two releases share a backlog, and the earlier one continues restarted, stuck and triggered runs', async () => {
  const pool = new pg.Pool({ connectionString: (await sharedPostgres()).url })
  onTestFinished(() => pool.end())
  await pool.query('create table effect (id text, version text)')
  let isFixed = false
  async function worker(version) {
    const workflows = await (await importFrom(PACKAGES[version], 'fenbu/workflow')).openWorkflows(pool, {
      concurrency: 2,
      pollMs: 20,
    })
    onTestFinished(() => workflows.close())
    const order = workflows.define('order', async (flow) => {
      await flow.transaction('place', (tx) =>
        tx.query('insert into effect values ($1, $2)', [flow.id, version]),
      )
      await flow.sleep('pause', 10)
      const retry = {
        attempts: 1,
        ...(flow.id === 'stuck' && version === 'current' && { exhausted: 'stuck' }),
      }
      return flow.step('mail', () => (isFixed ? version : Promise.reject(new Error('typo'))), { retry })
    })
    return { workflows, order, report: workflows.schedule('report', '0 0 29 2 *', () => {}) }
  }

  const current = await worker('current')
  const earlier = await worker(LATEST_RELEASE)
  const ids = Array.from({ length: 40 }, (_, id) => id)
  await Promise.all(ids.map((id) => [current, earlier][id % 2].order.start(id)))
  await Promise.all(ids.map((id) => expect(earlier.order.result(id)).rejects.toThrow('typo')))
  await earlier.workflows.close()
  await current.order.start('stuck')
  await expect.poll(() => earlier.order.status('stuck')).toMatchObject({ state: 'stuck' })
  await current.workflows.close()

  isFixed = true
  const { order, report } = await worker(LATEST_RELEASE)
  for (const id of ids) await current.order.restart(id)
  for (const id of [...ids, 'stuck']) expect(await order.result(id)).toBe(LATEST_RELEASE)
  await report.result(await current.report.trigger())
  const { rows } = await pool.query(
    'select count(*) as effects, count(distinct version) as versions from effect',
  )
  expect(rows).toEqual([{ effects: '41', versions: '2' }])
})

describe('a lock', () => {
  const both = [LATEST_RELEASE, 'current']
  const currentServer = ['a current server', () => server('current').ready]
  it.each([
    [both, 'a released server', () => server(LATEST_RELEASE).ready],
    [both, ...currentServer],
    [both, 'Redis', async () => (await sharedRedis()).url],
    [both, 'PostgreSQL', async () => (await sharedPostgres()).url],
    [both, 'etcd', async () => (await sharedEtcd()).url],
    ...OLDER_RELEASES.map((release) => [[release, release], ...currentServer]),
  ])(
    'has one holder at a time and growing tokens for clients of %j on %s',
    async (versions, engine, start) => {
      const url = await start()
      const clients = await Promise.all(versions.map((version) => connect(version, 'fenbu/lock', url)))
      const lock = (locks, timeoutMs = SLOW_MS) => locks.lock('mixed-versions', { timeoutMs })
      // Each opens its session first, so that the short timeout below does not include loading a driver.
      for (const locks of clients) await (await lock(locks)).close()
      for (const [holder, other] of [clients, clients.toReversed()]) {
        const lease = await lock(holder)
        // The code is LOCK_UNREACHABLE if a busy machine delays the server's first answer beyond the timeout.
        const code = expect.stringMatching(/^LOCK_(TIMEOUT|UNREACHABLE)$/)
        await expect(lock(other, 200)).rejects.toMatchObject({ code })
        await lease.close()
      }

      const tokens = []
      let holders = 0
      const contend = async (locks) => {
        for (let round = 0; round < 20; round++) {
          const lease = await lock(locks)
          expect(++holders).toBe(1)
          tokens.push(lease.token)
          await tick()
          holders--
          await lease.close()
        }
      }
      await Promise.all([...clients, ...clients].map(contend))
      // Redis gives no fencing tokens.
      if (engine === 'Redis') return
      expect(new Set(tokens.map(({ domain }) => domain)).size).toBe(1)
      expect(tokens.filter(({ value }, at) => at > 0 && value <= tokens[at - 1].value)).toEqual([])
    },
  )
})

/** The versions of a rolling upgrade. Both releases before ee3025e4 run beside it, and each later one only beside its successor. */
const rollingPath = (release) => [
  release,
  ...releasesSince('ee3025e4').filter((later) => RELEASES.indexOf(later) > RELEASES.indexOf(release)),
  'current',
]

it.each([
  ...RELEASES.map((release) => ['raft', rollingPath(release)]),
  ['zab', rollingPath(LATEST_RELEASE)],
  ['paxos', rollingPath(LATEST_RELEASE)],
])(
  'upgrades a %s cluster along %j one server at a time, and loses no acknowledged write, session or lock',
  // Each release adds a round of restarts to the longest path.
  { timeout: RELEASES.length * 2 * SLOW_MS },
  async (consensus, [release, ...targets]) => {
    const directory = temporaryDirectory()
    const ports = [await freePort(), await freePort(), await freePort()]
    const addresses = ports.map((port) => `127.0.0.1:${port}`)
    const members = addresses.join()
    // 0733f47 has only Raft, and no flag for it.
    const cluster = ['--cluster', members, ...(consensus === 'raft' ? [] : ['--consensus', consensus])]
    const start = (version, port) =>
      server(version, ['--port', `${port}`, '--data', join(directory, `${port}`), ...cluster])
    const servers = ports.map((port) => start(release, port))
    await Promise.all(servers.map(({ ready }) => ready))

    const tree = await connect(release, 'fenbu/coordination', `zookeeper://${members}`, {
      sessionTimeoutMs: 40_000,
    })
    await tree.create('/ephemeral', bytes(''), { mode: 'ephemeral' })
    const locks = await connect(release, 'fenbu/lock', `zookeeper://${members}`, { ttlMs: 40_000 })
    const lease = await locks.lock('held', { timeoutMs: SLOW_MS })

    const acknowledged = { [release]: [], [targets[0]]: [] }
    let isWriting = true
    const writers = Object.keys(acknowledged).map(async (version) => {
      const map = await connect(version, 'fenbu/kv', `fenbu://${members}`)
      const nodes = await connect(version, 'fenbu/coordination', `zookeeper://${members}`, {
        sessionTimeoutMs: 40_000,
      })
      for (let number = 0; isWriting; number++) {
        const name = `${version}-${number}`
        const results = await Promise.allSettled([
          map.put(name, bytes(name)),
          nodes.create(`/${name}`, bytes(name)),
        ])
        // A write may fail while its server stops.
        if (results.every(({ status }) => status === 'fulfilled')) acknowledged[version].push(name)
      }
    })
    onTestFinished(() => {
      isWriting = false
    })
    async function moreWrites() {
      const lists = Object.values(acknowledged)
      const before = lists.map(({ length }) => length)
      await expect.poll(() => lists.every(({ length }, at) => length >= before[at] + 20)).toBe(true)
    }

    for (const target of targets) {
      const checkStop = async (at) =>
        (await command(target, 'cluster', 'check-stop', addresses[at], '--server', addresses[at])).code
      for (const [at, port] of ports.entries()) {
        await moreWrites()
        await expect.poll(() => checkStop(at), { timeout: SLOW_MS }).toBe(0)
        expect(await servers[at].stop()).toBe(0)
        expect(await checkStop((at + 1) % 3)).toBe(1)
        // For the second server, the quorum now consists of one server of each version.
        await moreWrites()
        servers[at] = start(target, port)
        await servers[at].ready
      }
    }
    await moreWrites()
    isWriting = false
    await Promise.all(writers)

    expect(lease.isHeld()).toBe(true)
    const names = Object.values(acknowledged).flat()
    for (const address of addresses) {
      const nodes = await connect('current', 'fenbu/coordination', `zookeeper://${address}`)
      await nodes.sync('/')
      const children = new Set((await nodes.children('/')).children)
      expect(['ephemeral', ...names].filter((name) => !children.has(name))).toEqual([])
      const map = await connect('current', 'fenbu/kv', `fenbu://${address}`)
      for (let from = 0; from < names.length; from += 100) {
        const batch = names.slice(from, from + 100)
        const entries = await Promise.all(batch.map((name) => map.get(name)))
        expect(entries.map((entry) => new TextDecoder().decode(entry?.value))).toEqual(batch)
      }
    }
  },
)

it.each(['zab', 'paxos'])(
  'keeps a server of 0733f47 away from a directory and a peer that run %s',
  async (consensus) => {
    const data = temporaryDirectory()
    const [port, otherPort] = [await freePort(), await freePort()]
    const flags = ['--port', `${port}`, '--data', data, '--cluster', `127.0.0.1:${port}`]
    const current = server('current', [...flags, '--consensus', consensus])
    await current.ready
    const { startServer } = await importFrom(PACKAGES['0733f47'], 'fenbu/server')
    const members = [port, otherPort].map((one) => `127.0.0.1:${one}`)
    const peer = server('0733f47', [
      '--port',
      `${otherPort}`,
      '--data',
      temporaryDirectory(),
      '--cluster',
      members.join(),
    ])
    peer.ready.catch(() => undefined)
    await expect
      .poll(peer.output)
      .toContain(`runs --consensus ${consensus}, and this version of fenbu knows only Raft`)

    await current.stop()
    await expect(startServer({ port, data, cluster: { members: [members[0]] } })).rejects.toThrow(
      'has format 2',
    )
  },
)

/** Restores a backup with the current command, and returns the URL of a server of `release` on the result. */
async function restoreFor(release, backup) {
  const directory = temporaryDirectory()
  const data = join(directory, 'data')
  const ledger = ['--ledger', join(directory, 'ledger'), '--new-ledger']
  expect(await command('current', 'restore', backup, '--data', data, ...ledger)).toMatchObject({ code: 0 })
  return await server(release, ['--port', '0', '--data', data]).ready
}

it.each(releasesSince('cb9c403'))(
  'backs up a server of %s, and restores it for that release',
  async (release) => {
    const url = await server(release).ready
    await (await connect(release, 'fenbu/coordination', url)).create('/orders', bytes('订单'))
    const backup = join(temporaryDirectory(), 'backup')
    expect(await command('current', 'backup', backup, '--url', url)).toMatchObject({ code: 0 })

    const tree = await connect(release, 'fenbu/coordination', await restoreFor(release, backup))
    expect(new TextDecoder().decode((await tree.get('/orders')).data)).toBe('订单')
  },
)

it('restores a backup of cb9c403 into a directory on which that release starts', async () => {
  // The restore of cb9c403 turns this file into a directory on which it does not start.
  const url = await restoreFor('cb9c403', 'test/server/fixtures/counter-first.backup')
  const ids = await connect('cb9c403', 'fenbu/id', url)
  expect(await ids.strict('order').take()).toBeGreaterThan(1_000_000_100n)
})
