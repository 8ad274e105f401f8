import { Cluster, Redis } from 'ioredis'
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest'
import { startRealRedisCluster, startRealSentinel } from '../interop/real-redis-topologies.ts'
import { sharedMariaDb, sharedRedis } from '../interop/shared-engines.ts'
import { type BrokerCluster, startBrokerCluster } from '../server/broker/cluster-broker.ts'
import { clientsOf } from './clients.ts'
import { describeContract } from './contract.ts'
import { describeEngine, describeMysql } from './engine-suites.ts'
import { describeInterleavings } from './interleavings.ts'
import { describeMysqlPrimary } from './mysql-primary.ts'
import { describeRedis } from './redis-contract.ts'

describe('on Valkey', () => {
  describeEngine(() => sharedRedis('conda'))
  describeRedis('conda')
})
describe('on MySQL', () => describeMysql(() => sharedMariaDb('conda')))
describe('a demoted MySQL', () => describeMysqlPrimary('conda'))

describe('on a cluster of fenbu servers', () => {
  let cluster: BrokerCluster
  beforeAll(async () => {
    cluster = await startBrokerCluster()
  })
  afterAll(() => cluster?.stop())
  const url = () => `fenbu://${cluster.addresses}`
  describeContract(url)
  describeInterleavings(url)

  test('every member sees a logout as soon as it is acknowledged', async () => {
    const connect = clientsOf(url())
    const clients = await Promise.all(cluster.addresses.map((address) => connect({}, `fenbu://${address}`)))
    for (const client of clients) {
      const { id } = await client.create()
      const isLive = () => Promise.all(clients.map(async (each) => (await each.load(id)) !== undefined))
      expect(await isLive()).toEqual([true, true, true])
      await client.destroy(id)
      expect(await isLive()).toEqual([false, false, false])
    }
  })
})

function describeTopology(start, clientOf) {
  const running = {}
  beforeAll(async () => {
    running.servers = await start()
    running.redis = clientOf(running.servers.client).on('error', () => {})
  })
  afterAll(async () => {
    running.redis?.disconnect()
    await running.servers?.stop()
  })
  describeContract(() => ({ redis: running.redis }))
  describeInterleavings(() => ({ redis: running.redis }))
  return running
}

describe('on Redis Cluster', () =>
  void describeTopology(startRealRedisCluster, ({ nodes }) => new Cluster(nodes)))

describe('on Redis with Sentinel', () => {
  const running = describeTopology(startRealSentinel, (options) => new Redis(options))

  test('a replicated session survives a failover, and a copy from before it still merges', async () => {
    const sessions = await clientsOf({ redis: running.redis })({ timeoutMs: 1_000 })
    const session = await sessions.create({ userId: 7 })
    const primary = await running.servers.primaryOf()
    // `wait` covers all earlier writes once this connection has written too.
    await running.redis.set('marker', 1)
    await running.redis.wait(1, 0)
    await primary.kill()
    session.data.after = true
    expect(await vi.waitFor(() => session.save(), { timeout: 120_000 })).toBe(true)
    expect(await sessions.listOf(7)).toMatchObject([{ data: { userId: 7, after: true } }])
  })
})
