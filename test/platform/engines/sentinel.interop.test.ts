import { Redis } from 'ioredis'
import { expect, it, onTestFinished } from 'vitest'
import { openRedis, redisScript } from '../../../src/platform/engines/redis/index.ts'
import { command, startRealSentinel } from '../../interop/real-redis-topologies.ts'

const SET = redisScript(`return redis.call('set', KEYS[1], '1')`)
const PATIENT = { timeout: 60_000, interval: 50 }

it('follows SENTINEL FAILOVER while the old primary still accepts writes, with a URL and with a client', async () => {
  const servers = await startRealSentinel()
  onTestFinished(() => servers.stop())
  const { sentinel, primary, replica } = servers.ports
  // The Sentinel can then neither demote the old primary nor close its connections.
  await command(primary, 'acl', 'setuser', 'default', '-slaveof', '-replicaof', '-client|kill')
  const client = new Redis(servers.client)
  onTestFinished(() => client.disconnect())
  await using byUrl = await openRedis(servers.sentinelUrl)
  await using byClient = await openRedis(client)
  const writers = [byUrl, byClient].flatMap((engine) =>
    [false, true].map((isRenewal) => (key) => engine.run(SET, [key], [], { isRenewal, timeoutMs: 30_000 })),
  )
  for (const write of writers) await write('before')
  const subscribers = async () => String(await command(sentinel, 'client', 'list')).match(/ sub=1 /g)?.length
  await expect.poll(subscribers, PATIENT).toBe(writers.length)

  await servers.failOver()
  for (const [at, write] of writers.entries())
    await expect
      .poll(() => write(`after-${at}`).then(() => command(replica, 'exists', `after-${at}`)), PATIENT)
      .toBe(1)
  expect(String(await command(primary, 'role'))).toMatch(/^master/)
}, 120_000)
