import { expect, it, onTestFinished } from 'vitest'
import { startBrokerCluster } from '../broker/cluster-broker.ts'
import { apiAt, channelAt } from './api.ts'
import { policy, policyDefinitions } from './policies.ts'

it('a cluster stores its first policies while a member is down, which applies them when it is back', async () => {
  const cluster = await startBrokerCluster()
  onTestFinished(() => cluster.stop())
  const api = apiAt(cluster.port)
  await cluster.transferTo(1)
  await cluster.stopMember(2)

  await cluster.stopMember(0)
  await cluster.startMember(0, { definitions: policyDefinitions() })
  expect((await api('GET policies')).body).toHaveLength(10)
  await cluster.startMember(2)

  await cluster.transferTo(2)
  await cluster.stopMember(1)
  const channel = await channelAt(cluster.port)
  channel.publish('shop', 'unknown', '')
  expect(await channel.count('kept')).toBe(1)
  expect((await api('PUT policies/%2F/more', policy('more', '^more', { expires: 1 }))).status).toBe(201)
})
