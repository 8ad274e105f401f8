import { once } from 'node:events'
import { Cluster, Redis } from 'ioredis'
import { expect, it, onTestFinished, vi } from 'vitest'
import { openRedis, redisScript } from '../../../src/platform/engines/redis/index.ts'
import { repeatsInDeepRun } from '../../effort.ts'
import { startRealRedis } from '../../interop/real-redis.ts'
import { command, startRealRedisCluster } from '../../interop/real-redis-topologies.ts'
import { emittedWarnings } from '../../mq/emitted-warnings.ts'

const ECHO = redisScript('return ARGV[1]')
const LOGIN = { username: 'shop', password: 'first' }

/** An engine whose commands, renewals and subscriptions all use duplicates of the application's client. */
async function setUp(topology = 'server') {
  emittedWarnings()
  const server = await (topology === 'server' ? startRealRedis() : startRealRedisCluster())
  onTestFinished(() => server.stop())
  const onAll = (...args) =>
    Promise.all((server.ports ?? [server.port]).map((port) => command(port, ...args)))
  await onAll('acl', 'setuser', 'shop', 'on', '>first', '~*', '&*', '+@all')

  // A client without an offline queue is replaced while it connects, and a Cluster always is.
  const client =
    topology === 'server'
      ? new Redis(server.url, { ...LOGIN, enableOfflineQueue: false, retryStrategy: () => 10 })
      : new Cluster(server.client.nodes, { redisOptions: { ...LOGIN } })
  client.on('error', () => {})
  onTestFinished(() => client.disconnect())
  const duplicate = vi.spyOn(client, 'duplicate')
  const engine = await openRedis(client)
  onTestFinished(() => engine.close())

  const use = () =>
    Promise.all([false, true].map((isRenewal) => engine.run(ECHO, ['a'], ['ok'], { isRenewal })))
  await Promise.all([use(), once(client, 'ready')])
  const listener = vi.fn()
  await engine.subscribe('news', listener)

  const duplicates = () => duplicate.mock.results.map(({ value }) => value)
  return { client, onAll, use, listener, duplicates }
}

it.each(['server', ...repeatsInDeepRun('Cluster')])(
  "duplicates follow the password in the options of the application's client: %s",
  async (topology) => {
    const { client, onAll, use, listener } = await setUp(topology)
    const options = client.options.redisOptions ?? client.options
    options.password = 'second'
    expect(await use(), 'before the server knows the password').toEqual(['ok', 'ok'])

    await onAll('acl', 'setuser', 'shop', 'resetpass', '>second')
    await onAll('client', 'kill', 'user', 'shop')
    await expect.poll(use).toEqual(['ok', 'ok'])
    // The listener is called when its subscription has been re-created.
    await expect.poll(() => listener).toHaveBeenCalled()
  },
)

it("commands use the application's client while only that is logged in, and renewals leave it afterwards", async () => {
  const { client, onAll, use, duplicates } = await setUp()
  await onAll('acl', 'setuser', 'shop', 'resetpass', '>second')
  await client.auth('shop', 'second')
  await client.client('kill', 'user', 'shop', 'skipme', 'yes')
  await expect.poll(use).toEqual(['ok', 'ok'])

  client.options.password = 'second'
  const evalsha = vi.spyOn(client, 'evalsha')
  await use()
  expect(evalsha).toHaveBeenCalledOnce()
  const outdated = () =>
    duplicates().filter(({ options, status }) => options.password === 'first' && status !== 'end')
  await expect.poll(outdated).toHaveLength(0)
})
