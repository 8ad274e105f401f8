import { expect, it, onTestFinished, vi } from 'vitest'
import { startBrokerCluster } from '../broker/cluster-broker.ts'
import { apiAt, channelAt } from './api.ts'
import { policy, policyDefinitions } from './policies.ts'

it('a cluster stores its first policy only while all members are up, and each then applies it', async () => {
  const warnings = vi.spyOn(process, 'emitWarning').mockImplementation(() => undefined)
  const cluster = await startBrokerCluster()
  onTestFinished(() => cluster.stop())
  const api = apiAt(cluster.port)
  const definitions = policyDefinitions()
  await cluster.transferTo(1)
  await cluster.stopMember(2)

  const refused = await api('POST definitions', definitions)
  expect([refused.status, refused.body.reason]).toEqual([400, expect.stringContaining(cluster.addresses[2])])
  expect((await api('GET queues')).body).toEqual([])
  const lifted = policy('dead-letters', '', { 'delivery-limit': 2 ** 31 - 1 })
  expect((await api('POST definitions', { policies: [lifted] })).status).toBe(204)

  // A member starts all the same, and stores its policies when the last one is back.
  await cluster.stopMember(0)
  await cluster.startMember(0, { definitions })
  expect(warnings.mock.calls.join()).toContain('the policies are not in effect yet')
  expect((await api('GET policies')).body).toEqual([])
  await cluster.startMember(2)
  await expect.poll(async () => (await api('GET policies')).body.length, { timeout: 20_000 }).toBe(10)

  await cluster.transferTo(2)
  await cluster.stopMember(1)
  const channel = await channelAt(cluster.port)
  channel.publish('shop', 'unknown', '')
  expect(await channel.count('kept')).toBe(1)
  expect((await api('PUT policies/%2F/more', policy('more', '^more', { expires: 1 }))).status).toBe(201)
})
