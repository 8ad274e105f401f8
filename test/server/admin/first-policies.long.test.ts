import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { table } from '../broker/client.ts'
import { startBrokerCluster } from '../broker/cluster-broker.ts'
import { apiAt, channelAt, startManaged } from './api.ts'
import { policy } from './policies.ts'

const withPolicy = (definition) => ({
  vhosts: [{ name: 'new' }],
  policies: [policy('p', '^orders', definition)],
})

async function storeThreeOrders(port, args = {}) {
  const channel = await channelAt(port)
  await channel.call('confirm.select')
  await channel.call('queue.declare', { queue: 'orders', durable: true, arguments: table(args) })
  for (const body of ['aaaa', 'bbbb', 'cccc']) {
    channel.publish('', 'orders', body, { deliveryMode: 2 })
    await channel.confirmed()
  }
}

/** Returns a function that starts a server whose directory has three messages and has never had a policy. */
async function storedBroker(args?) {
  const data = await mkdtemp(join(tmpdir(), 'fenbu-policies-'))
  onTestFinished(() => rm(data, { recursive: true }))
  const { server } = await startManaged({ data })
  await storeThreeOrders(server.port, args)
  await server.close()
  return (definitions?) => startManaged({ data, ...(definitions && { definitions }) })
}

const ordersAt = async (port) => (await channelAt(port)).count('orders')

it.each([{ 'max-length': 2 }, { 'max-length-bytes': 11 }, { expires: 60_000 }])(
  'refuses a start whose first policy %j would discard stored data',
  async (definition) => {
    const start = await storedBroker()
    await expect(start(withPolicy(definition))).rejects.toMatchObject({
      code: 'OPTION_INVALID',
      message: expect.stringMatching(/policy "p" .* queue "orders".* drain or purge/),
    })
    const { server, api } = await start()
    expect(await ordersAt(server.port)).toBe(3)
    expect((await api('GET vhosts/new')).status).toBe(404)
  },
)

it.each([
  [{ 'max-length': 3, 'max-length-bytes': 1_000 }],
  [{ 'max-length': 1, overflow: 'reject-publish' }],
  [{ 'message-ttl': 0 }],
  [
    { 'max-length-bytes': 13, expires: 60_000 },
    { 'x-max-length-bytes': 12, 'x-expires': 60_000 },
  ],
])('starts with the first policy %j, which keeps the stored messages', async (definition, args?) => {
  const start = await storedBroker(args)
  await (await start(withPolicy(definition))).server.close()
  const { server, api } = await start()
  expect((await api('GET queues/%2F/orders')).body.policy).toBe('p')
  expect(await ordersAt(server.port)).toBe(3)
})

it('names the losses of every virtual host in one refusal', async () => {
  const start = await storedBroker()
  const queues = [{ vhost: 'logs', name: 'debug', durable: true, auto_delete: false, arguments: {} }]
  await (await start({ vhosts: [{ name: 'logs' }], queues })).server.close()
  const policies = [
    { ...policy('p', '^debug', { expires: 60_000 }), vhost: 'logs' },
    policy('p', '^orders', { 'max-length': 2 }),
  ]
  await expect(start({ policies })).rejects.toThrow(/vhost "\/", .*"orders".*vhost "logs", .*"debug"/)
})

it('applies a later limit to stored messages at the start', async () => {
  const start = await storedBroker()
  await (await start(withPolicy({ 'max-length': 3 }))).server.close()
  const { server } = await start(withPolicy({ 'max-length': 1 }))
  await expect.poll(() => ordersAt(server.port)).toBe(1)
})

it('a member starts with its first policy only once the queue is purged', async () => {
  const cluster = await startBrokerCluster()
  onTestFinished(() => cluster.stop())
  const definitions = withPolicy({ 'max-length': 1 })
  await storeThreeOrders(cluster.port)
  await cluster.transferTo(1)
  await cluster.stopMember(0)

  await expect(cluster.startMember(0, { definitions })).rejects.toThrow('queue "orders"')
  await cluster.startMember(0)
  expect(await ordersAt(cluster.port)).toBe(3)

  const api = apiAt(cluster.port)
  await api('DELETE queues/%2F/orders/contents')
  await cluster.stopMember(0)
  await cluster.startMember(0, { definitions })
  expect((await api('GET policies')).body).toHaveLength(1)
})
