import { expect, it, onTestFinished } from 'vitest'
import { startBrokerCluster } from '../broker/cluster-broker.ts'
import { APP, apiAt, channelAt, DEFINITIONS } from './api.ts'

it('replicates definitions and delayed messages that a follower accepted, so that the next leader has them', async () => {
  const cluster = await startBrokerCluster({ managementPort: 0 })
  onTestFinished(() => cluster.stop())
  const leader = await cluster.leader()
  const { port, managementPort } = cluster.servers[(leader + 1) % 3]
  const api = apiAt(managementPort)
  // Larger than a frame between members.
  const definitions = { ...DEFINITIONS, description: 'x'.repeat(5 * 2 ** 20) }
  await expect
    .poll(async () => (await api('POST definitions', definitions)).status, { timeout: 60_000 })
    .toBe(204)
  for (const delay of [3_600_000, 1_000]) {
    const message = { routing_key: 'a', payload: `${delay}`, properties: { headers: { 'x-delay': delay } } }
    expect((await api('POST exchanges/shop/later/publish', message)).body).toEqual({ routed: true })
  }
  await cluster.stopMember(leader)
  const waiting = async () => (await api('GET exchanges/shop/later')).body.messages_delayed
  await expect.poll(waiting, { timeout: 60_000 }).toBe(1)
  expect(await (await channelAt(port, APP)).get('orders')).toMatchObject({ body: '1000' })
})
