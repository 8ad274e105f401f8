import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { describe, expect, it, onTestFinished } from 'vitest'
import { connect as connectIds } from '../../src/id/index.ts'
import { connect } from '../../src/lock/index.ts'
import { examine } from '../../src/tools/cli/diagnosis/diagnosis.ts'
import { startRealPgBouncer } from '../interop/real-pgbouncer.ts'
import { startRealRedis } from '../interop/real-redis.ts'
import { command, startRealRedisCluster, startRealSentinel } from '../interop/real-redis-topologies.ts'
import { sharedEtcd, sharedMariaDb, sharedPostgres, sharedRedis } from '../interop/shared-engines.ts'
import { startRelay } from '../platform/engines/relay.ts'
import { describeLocks, failure } from './contract.ts'
import { redisClientOf } from './redis-client.mjs'

const POSTGRES = { fences: true, keepsOrder: true }
const REDIS = { fences: false, keepsOrder: true }
const BY_CLIENT = { oneAddress: false }

describeLocks('PgBouncer in transaction mode', async () => ({
  ...POSTGRES,
  ...(await startRealPgBouncer((await sharedPostgres()).url)),
}))

describeLocks('PostgreSQL with serializable as its default', async () => {
  const { url, stop } = await sharedPostgres()
  return { ...POSTGRES, url: `${url}?options=--default_transaction_isolation%3Dserializable`, stop }
})

describeLocks('Valkey', async () => {
  const { url, stop } = await sharedRedis('conda')
  return { ...REDIS, url: url.replace('redis:', 'valkey:'), stop }
})

describeLocks('Redis Sentinel', async () => ({ ...REDIS, ...(await startRealSentinel()) }), BY_CLIENT)

describeLocks(
  'Redis Cluster, with a keyPrefix and stringNumbers',
  async () => {
    const { client, ...cluster } = await startRealRedisCluster()
    return {
      ...REDIS,
      ...cluster,
      client: { ...client, redisOptions: { keyPrefix: 'shop:', stringNumbers: true } },
    }
  },
  BY_CLIENT,
)

describe.each([
  ['Redis Sentinel', startRealSentinel],
  ['Redis Cluster', () => startRealRedisCluster({ replicas: true })],
])('%s', (_, start) => {
  it.each(['SIGKILL', 'SIGSTOP'])(
    'hands a lock to its waiter after the primary got %s',
    { timeout: 120_000 },
    async (signal) => {
      const servers = await start()
      onTestFinished(() => servers.stop())
      const open = () => {
        const redis = redisClientOf(servers.client)
        const locks = connect({ redis })
        onTestFinished(() => locks.close().then(() => redis.disconnect()))
        return locks
      }
      const [holder, waiter] = [open(), open()]
      const held = await holder.lock('job')
      const leading = waiter.lead('job', async () => 'elected')
      expect(await failure(waiter.lock('job', { timeoutMs: 0 }))).toMatchObject({ code: 'LOCK_TIMEOUT' })
      const { port } = await servers.primaryOf('{lock:job}')
      process.kill(Number(/process_id:(\d+)/.exec(await command(port, 'info', 'server'))[1]), signal)
      await held.close()
      expect(await leading).toBe('elected')
      expect(await holder.lead('job', async () => 'again')).toBe('again')
    },
  )
})

it.each(['SIGKILL', 'SIGSTOP'])(
  'a Redis Cluster shard that got %s ends only its own leases',
  { timeout: 120_000 },
  async (signal) => {
    const cluster = await startRealRedisCluster()
    onTestFinished(() => cluster.stop())
    const ports = cluster.client.nodes.map(({ port }) => port)
    for (const port of ports) await command(port, 'config', 'set', 'cluster-require-full-coverage', 'no')
    const redis = redisClientOf(cluster.client)
    const locks = connect({ redis }, { ttlMs: 4_000 })
    onTestFinished(() => locks.close().then(() => redis.disconnect()))
    const names = [...'abcdefghijkl']
    const leases = await Promise.all(names.map((name) => locks.lock(name)))
    const isStopped = await Promise.all(
      names.map(async (name) => (await cluster.primaryOf(`{lock:${name}}`)).port === ports[0]),
    )
    process.kill(Number(/process_id:(\d+)/.exec(await command(ports[0], 'info', 'server'))[1]), signal)
    // Each request outlasts the TTL.
    for (const _ of [1, 2, 3]) await failure(locks.lock(names[isStopped.indexOf(true)], { timeoutMs: 5_000 }))
    expect(leases.map((lease) => !lease.isHeld())).toEqual(isStopped)
  },
)

it('a URL of a Redis Cluster node is refused with the remedy, and a Cluster gives no ids', async () => {
  const cluster = await startRealRedisCluster()
  onTestFinished(() => cluster.stop())
  const redis = redisClientOf(cluster.client)
  const [locks, sources] = [connect(cluster.url), connectIds({ redis })]
  onTestFinished(() => Promise.all([locks.close(), sources.close()]).then(() => redis.disconnect()))
  const { cause } = await failure(locks.lockAll(['a', 'b', 'c', 'd', 'e']))
  expect(cause.message).toContain('new Cluster(')
  await expect(sources.snowflakes('order')).rejects.toMatchObject({ code: 'ID_SOURCE_UNSAFE' })
})

it('a valkey: URL gives ids, and doctor names the server', async () => {
  const server = await startRealRedis(['--appendonly', 'yes', '--appendfsync', 'always'], 'conda')
  onTestFinished(() => server.stop())
  await command(server.port, 'hset', 'fenbu:id', 'format', '1')
  const url = server.url.replace('redis:', 'valkey:')
  const sources = connectIds(url)
  onTestFinished(() => sources.close())
  expect(await sources.strict('order').take()).toBe(1n)
  expect(await examine(url)).toMatchObject({ version: expect.stringMatching(/^Valkey 9\./), findings: [] })
})

it.each([
  ['MariaDB', sharedMariaDb],
  ['PostgreSQL', sharedPostgres],
  ['etcd', sharedEtcd],
])('ids on %s come back after their connections fell silent', async (_, start) => {
  const relay = await startRelay((await start()).url)
  const sources = connectIds(relay.url)
  onTestFinished(() => sources.close().then(relay.close))
  const ids = sources.strict(crypto.randomUUID())
  const first = await ids.take()
  relay.silenceConnections()
  const take = () => ids.take({ timeoutMs: 30_000 })
  expect(await take().catch(take)).toBeGreaterThan(first)
})

it.each([
  ['PostgreSQL', sharedPostgres],
  ['MariaDB', sharedMariaDb],
  ['Redis', sharedRedis],
  ['etcd', sharedEtcd],
])('a process that only waits for a lock on %s stays alive while it reconnects', async (_, start) => {
  const { url } = await start()
  const [relay, locks, name] = [await startRelay(url), connect(url), crypto.randomUUID()]
  onTestFinished(() => locks.close().then(relay.close))
  const held = await locks.lockShared(name)
  const program = `const { connect } = await import('fenbu/lock')
    const locks = connect(process.argv[1])
    await locks.lock(process.argv[2], { timeoutMs: 50_000 })
    await locks.close()`
  const waiter = spawn(process.execPath, ['--input-type=module', '-e', program, relay.url, name], {
    stdio: 'inherit',
  })
  onTestFinished(() => waiter.kill())
  const exit = once(waiter, 'exit')
  // A reader is refused once the writer is in the queue.
  const isQueued = () =>
    locks.lockShared(name, { timeoutMs: 0 }).then(
      (lease) => lease.close().then(() => false),
      () => true,
    )
  await expect.poll(isQueued, { timeout: 30_000 }).toBe(true)
  relay.silenceConnections()
  await held.close()
  expect(await exit).toEqual([0, null])
})
