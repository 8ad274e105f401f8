// A Redis Cluster whose first shard hangs, as it does between the failure of its machine and the failover.
import { Cluster } from 'ioredis'
import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest'
import { govern, openLimitStore, rulesFromUrl } from '../../../src/governance/index.ts'
import { openRuleStore } from '../../../src/governance/rules/url-rules.ts'
import { connect } from '../../../src/index.ts'
import { connect as connectLocks } from '../../../src/lock/index.ts'
import { openLockListing } from '../../../src/lock/internal.ts'
import { slotOf } from '../../../src/platform/engines/redis/cluster.ts'
import { openRedis, redisScript } from '../../../src/platform/engines/redis/index.ts'
import { openRegistry } from '../../../src/registry/index.ts'
import { connect as connectSessions } from '../../../src/session/index.ts'
import { listLocks } from '../../../src/tools/inspect/locks.ts'
import { command, startRealRedisCluster } from '../../interop/real-redis-topologies.ts'

/** Long enough for a healthy shard on a busy machine. A call to the hung one takes this long. */
const TIMEOUT_MS = 3_000
const INCREMENT = redisScript(`return redis.call('incr', KEYS[1])`)

let cluster: Awaited<ReturnType<typeof startRealRedisCluster>>
let url: string

beforeAll(async () => {
  cluster = await startRealRedisCluster({ settings: ['--cluster-node-timeout', '600000'] })
  url = `redis://${cluster.ports.map((port) => `127.0.0.1:${port}`).join()}?cluster=true`
})
afterAll(() => cluster.stop())

const isOnFirstShard = (key) => slotOf(key) < 5_461
const NAMES = Array.from({ length: 24 }, (_, at) => `n${at}`)

/** Splits the names into those whose key is on the first shard, and the others. */
function byShard(names, keyOf) {
  return {
    hung: names.filter((name) => isOnFirstShard(keyOf(name))),
    healthy: names.filter((name) => !isOnFirstShard(keyOf(name))),
  }
}

/** Repeats the work until `failing` has ended, and once more afterwards. Returns the error of `failing`. */
async function whileFailing(failing, work) {
  let outcome: unknown
  failing.then(
    () => (outcome = new Error('the call to the hung shard has not failed')),
    (error) => (outcome = error),
  )
  // The pause only limits the load.
  while (outcome === undefined) await work().then(() => new Promise((resolve) => setTimeout(resolve, 100)))
  await work()
  return outcome
}

it('computes the slots that the server computes', async () => {
  for (const key of ['', 'a', 'fenbu:{lock:键}:places', '{}{a}', 'a{b', '}{a}{b}', '{{a}}', '{\n}'])
    expect(slotOf(key), key).toBe(await command(cluster.ports[0], 'cluster', 'keyslot', key))
})

it("works with an application's client that has auto-pipelining and a key prefix", async () => {
  const redis = new Cluster(cluster.client.nodes, { enableAutoPipelining: true, keyPrefix: 'shop:' })
  const [sessions, locks] = [await connectSessions({ redis }, { namespace: 'shop' }), connectLocks({ redis })]
  onTestFinished(() => Promise.all([sessions.close(), locks.close()]).then(() => redis.disconnect()))
  const pipelined = vi.spyOn(redis, 'pipeline')

  const ids = await Promise.all(NAMES.map(async (userId) => (await sessions.create({ userId })).id))
  const loaded = await Promise.all(ids.map((id) => sessions.load(id)))
  expect(loaded.map(({ data }) => data.userId)).toEqual(NAMES)

  const takeTurns = (name) => Promise.all([1, 2].map(async () => (await locks.lock(name)).close()))
  await Promise.all(NAMES.map(takeTurns))

  expect(pipelined).not.toHaveBeenCalled()
  expect(await command(cluster.ports[1], 'keys', '*')).toContainEqual(
    expect.stringMatching(/^shop:fenbu:session:/),
  )
})

it("a write that has timed out is not sent again through the application's client", async () => {
  const redis = new Cluster(cluster.client.nodes)
  onTestFinished(() => redis.disconnect())
  await using engine = await openRedis(redis)
  const { port } = await cluster.primaryOf('late')
  const increment = (timeoutMs) => engine.run(INCREMENT, ['late'], [], { timeoutMs })
  expect(await increment(30_000)).toBe(1)

  await command(port, 'client', 'pause', 600_000, 'write')
  onTestFinished(() => command(port, 'client', 'unpause'))
  await expect(increment(500)).rejects.toMatchObject({ code: 'ENGINE_UNREACHABLE' })
  // The `Cluster` that holds the write is disconnected. An open one would resend it after a failover.
  const untilDropped = { timeout: 20_000 }
  await expect.poll(() => command(port, 'info', 'clients'), untilDropped).toContain('blocked_clients:0')

  await command(port, 'client', 'unpause')
  expect(await increment(30_000)).toBe(2)
})

it('sends no script with the keys of several sessions', async () => {
  await using sessions = await connectSessions(url, { namespace: 'shop' })
  await Promise.all(NAMES.map((id) => sessions.load(id)))
  for (const port of cluster.ports)
    expect(await command(port, 'info', 'errorstats')).not.toContain('CROSSSLOT')
})

it('lists the locks of every shard, and only those of its namespace', async () => {
  await using ours = connectLocks(`${url}&namespace=listed`)
  await using others = connectLocks(url)
  await Promise.all([...NAMES.map((name) => ours.lock(name)), others.lock('other')])
  const listing = await openLockListing(`${url}&namespace=listed`, undefined, 30_000)
  onTestFinished(() => listing.close())

  const listed = async () => (await listLocks(listing)).map(({ name, holders }) => [name, holders.length])
  const expected = NAMES.toSorted().map((name) => [name, 1])
  expect(await listed()).toEqual(expected)

  // The console keeps its listing, and must not lose a shard together with the connection to it.
  await command(cluster.ports[1], 'client', 'kill', 'type', 'normal')
  expect(await listed()).toEqual(expected)
})

describe('while one shard hangs', { concurrent: true }, () => {
  const open = {}
  const signal = (name) => process.kill(cluster.servers[0].pid(), name)

  beforeAll(async () => {
    // The only node that this client is given is the one that will hang.
    open.client = new Cluster([cluster.client.nodes[0]])
    open.sessions = await connectSessions(
      { redis: open.client },
      { namespace: 'shop', timeoutMs: TIMEOUT_MS },
    )
    open.ids = await Promise.all(NAMES.map(async () => (await open.sessions.create({})).id))
    open.engine = await openRedis(url)
    await open.engine.ready()
    open.limitStore = openLimitStore(url, { timeoutMs: TIMEOUT_MS })
    await open.limitStore.ready()
    open.locks = connectLocks(url, { ttlMs: 600_000, timeoutMs: 30_000 })
    open.app = await connect({ registry: 'static:', limits: url }, { limits: { timeoutMs: TIMEOUT_MS } })
    open.logins = open.app.limiter('login', { permits: 5, windowMs: 900_000 })
    await open.logins.take('first', { timeoutMs: 30_000 })
    signal('SIGSTOP')
  })
  afterAll(async () => {
    signal('SIGCONT')
    await Promise.all(
      [open.sessions, open.engine, open.limitStore, open.locks, open.app].map((each) => each.close()),
    )
    open.client.disconnect()
  })

  it('a command that times out does not end those in flight to other shards', async () => {
    const { hung, healthy } = byShard(NAMES, (name) => name)
    const port = cluster.ports[slotOf(healthy[0]) < 10_922 ? 1 : 2]
    // The pause holds back only writes, so this shard still answers a ping.
    await command(port, 'client', 'pause', 500, 'write')
    const failing = open.engine.run(INCREMENT, [hung[0]], [], { timeoutMs: 100 })
    const delayed = open.engine.run(INCREMENT, [healthy[0]], [], { timeoutMs: 30_000 })

    await expect(failing).rejects.toMatchObject({ code: 'ENGINE_UNREACHABLE' })
    expect(await delayed).toBe(1)
  })

  it('the sessions on other shards load, also after the first client is replaced', async () => {
    const { sessions, ids } = open
    const { hung, healthy } = byShard(ids, (id) => `fenbu:session:1:${sessions.handleOf(id)}`)
    const loadHealthy = async () =>
      expect(await Promise.all(healthy.map((id) => sessions.load(id)))).not.toContain(undefined)

    for (const _ of [1, 2]) {
      const error = await whileFailing(sessions.load(hung[0]), loadHealthy)
      expect(error).toMatchObject({ code: 'SESSION_STORE_UNAVAILABLE' })
    }
  })

  it('a new process connects to its sessions', async () => {
    // In this namespace, the key that `connect` reads on other stores is on the hung shard.
    const namespace = NAMES.find((name) => isOnFirstShard(`${name}:fenbu:session:1:fenbu-probe`))
    await using sessions = await connectSessions(`${url}&namespace=${namespace}`, {
      namespace: 'shop',
      timeoutMs: 30_000,
    })
    const { healthy } = byShard(NAMES, (id) => `${namespace}:fenbu:session:1:${sessions.handleOf(id)}`)
    expect(await sessions.load(healthy[0])).toBeUndefined()
  })

  it('the locks on other shards pass from holder to waiter', async () => {
    const { locks } = open
    const { hung, healthy } = byShard(NAMES, (name) => `{lock:${name}}`)
    const takeTurns = (name) => Promise.all([1, 2].map(async () => (await locks.lock(name)).close()))
    await takeTurns(healthy[0])

    const failing = locks.lock(hung[0], { timeoutMs: 6_000 })
    const error = await whileFailing(failing, () => Promise.all(healthy.slice(0, 4).map(takeTurns)))
    expect(error.code).toMatch(/^LOCK_/)
  })

  it('the limits on other shards keep their store', async () => {
    const { limitStore } = open
    const { hung, healthy } = byShard(NAMES, (name) => `fenbu:limits:${name}`)
    const call = async (name) => {
      const limit = { type: 'token-bucket', perSecond: 1_000, shared: { name, whenStoreDown: 'reject' } }
      await govern({ limit, limitStore }).run(() => {})
    }

    const error = await whileFailing(call(hung[0]), () => Promise.all(healthy.map(call)))
    expect(error.message).toContain('store is down')
    expect(limitStore.problem).toMatchObject({ code: 'ENGINE_UNREACHABLE' })
  })

  it('a limiter fails only for the keys on the hung shard', async () => {
    const results = await Promise.allSettled(NAMES.map((key) => open.logins.take(key)))
    const outcomes = results.map(({ value, reason }) => value?.remaining ?? reason.code)
    expect(new Set(outcomes)).toEqual(new Set([4, 'GOVERNANCE_STORE_UNAVAILABLE']))

    const healthy = NAMES.filter((_, at) => outcomes[at] === 4)
    for (const key of healthy) expect(await open.logins.take(key)).toMatchObject({ remaining: 3 })
  })

  it('a service on another shard is listed, although the set of service names is on the hung one', async () => {
    const namespace = NAMES.find((name) => isOnFirstShard(`${name}:fenbu:registry:services`))
    const [service] = byShard(NAMES, (name) => name).healthy
    await using registry = await openRegistry(`${url}&namespace=${namespace}`, { cacheFolder: false })

    expect(await registry.watch(service).ready({ timeoutMs: 30_000 })).toMatchObject({ source: 'live' })
    expect(registry.status().state).toBe('connected')
  })

  it('a change of rules on another shard is announced', async () => {
    const namespace = NAMES.find((name) => !isOnFirstShard(`${name}:fenbu:rules`))
    await using store = await openRuleStore(`${url}&namespace=${namespace}`)
    await using source = await rulesFromUrl(`${url}&namespace=${namespace}`, { verifyMs: 600_000 })

    for (const timeoutMs of [1, 2]) {
      const version = await store.set({ format: 1, rules: [{ timeoutMs }] })
      await vi.waitUntil(() => source.current?.version === version, { timeout: 30_000 })
    }
  })
})
