// Locks and the registry while their Redis Cluster slot is being moved to another node.
import { Cluster } from 'ioredis'
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest'
import { RedisLockSession } from '../../../src/lock/engines/redis/redis-session.ts'
import { connect } from '../../../src/lock/index.ts'
import { openRedis } from '../../../src/platform/engines/redis/index.ts'
import { COUNT, PUT, READ, REMOVE, RENEW } from '../../../src/registry/leased/redis-scripts.ts'
import { command, startRealRedisCluster } from '../../interop/real-redis-topologies.ts'

const TTL_MS = 600_000
let cluster: Awaited<ReturnType<typeof startRealRedisCluster>>
beforeAll(async () => {
  cluster = await startRealRedisCluster()
}, 120_000)
afterAll(() => cluster.stop())

/** A client with a key prefix, which the scripts must also apply to the keys that they do not declare. */
function openClient() {
  const client = new Cluster(cluster.client.nodes, { keyPrefix: 'shop:', retryDelayOnTryAgain: 1 })
  onTestFinished(() => client.disconnect())
  return client
}

async function beginMigration(tag: string) {
  const from = (await cluster.primaryOf(tag)).port
  const to = cluster.client.nodes.find(({ port }) => port !== from).port
  const slot = await command(from, 'cluster', 'keyslot', tag)
  await command(to, 'cluster', 'setslot', slot, 'importing', await command(from, 'cluster', 'myid'))
  await command(from, 'cluster', 'setslot', slot, 'migrating', await command(to, 'cluster', 'myid'))
  const keysOn = (port) => command(port, 'cluster', 'getkeysinslot', slot, 10)
  return {
    keys: async () => [(await keysOn(from)).length, (await keysOn(to)).length],
    async move(pattern = /./) {
      for (const key of await keysOn(from))
        if (pattern.test(key)) await command(from, 'migrate', '127.0.0.1', to, key, 0, 30_000)
    },
  }
}

it('renews, queues and releases a lock on either node, and takes a free one', async () => {
  await using engine = await openRedis(openClient())
  const session = new RedisLockSession(engine, TTL_MS)
  const [first, second, third] = ['a', 'b', 'c'].map((id) => ({ id, kind: 'permit', permits: 1 }))
  const ids = async () => (await session.list('job')).map(({ id }) => id)
  const renew = (entry) => session.renewEntries([{ queue: 'job', entry }])[0]
  await session.enqueue('job', first)
  const migration = await beginMigration('job')
  expect(await renew(first)).toBe(true)
  await session.markGranted('job', first)
  await session.enqueue('job', second)
  await migration.move()
  expect(await renew(first)).toBe(true)
  await session.markGranted('job', second)
  expect([await ids(), await migration.keys()]).toEqual([
    ['a', 'b'],
    [0, 2],
  ])
  for (const entry of [first, second]) await session.dequeue('job', entry)
  expect(await migration.keys()).toEqual([0, 0])
  await session.enqueue('job', third)
  expect([await ids(), await renew(first)]).toEqual([['c'], false])
}, 60_000)

it.each(['places', 'ends'])(
  'grants nothing and names the migration while only %s has moved',
  async (key) => {
    await using locks = connect({ redis: openClient() })
    const lease = await locks.lock(key, { ttlMs: TTL_MS })
    const migration = await beginMigration(`lock:${key}`)
    await migration.move(new RegExp(`${key}$`))
    const attempt = (timeoutMs) => locks.lock(key, { ttlMs: TTL_MS, timeoutMs }).catch((error) => error)
    // The timeout grows until it covers the redirections of the driver.
    const timeoutsMs = [200, 1_000, 5_000]
    await expect
      .poll(() => attempt(timeoutsMs.shift() ?? 10_000), { timeout: 40_000 })
      .toMatchObject({ code: 'LOCK_UNREACHABLE', message: expect.stringContaining('is migrating the slot') })
    await migration.move()
    expect(await attempt(0)).toMatchObject({ code: 'LOCK_TIMEOUT' })
    await lease.close()
  },
  60_000,
)

it('keeps a service on the old node, removes all its keys there, and starts it on the new node', async () => {
  await using engine = await openRedis(openClient())
  const keys = ['deadlines', 'records', 'changes'].map((part) => `{order}:${part}`)
  const run = (script, ...args) => engine.run(script, keys, args)
  await run(PUT, 'a', `${TTL_MS}`, 'first')
  const migration = await beginMigration('order')
  expect(await run(RENEW, 'a', `${TTL_MS}`)).toBe(1)
  // The instance expires, so the next script removes the keys that it is reading.
  await run(RENEW, 'a', '0')
  expect([await run(COUNT), await migration.keys()]).toEqual([0, [0, 0]])
  await run(PUT, 'b', `${TTL_MS}`, 'second')
  expect([(await run(READ, '')).slice(4), await migration.keys()]).toEqual([
    ['b', 'second'],
    [0, 3],
  ])
  await run(REMOVE, 'b')
  expect(await migration.keys()).toEqual([0, 0])
}, 60_000)
