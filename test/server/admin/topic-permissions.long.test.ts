import { expect, it, onTestFinished } from 'vitest'
import { startBrokerCluster } from '../broker/cluster-broker.ts'
import { apiAt } from './api.ts'
import { publishAt, tenantDefinitions } from './topic-permissions.ts'

it('a cluster stores topic permissions while a member is down, and that member enforces them later', async () => {
  const cluster = await startBrokerCluster()
  onTestFinished(() => cluster.stop())
  const api = apiAt(cluster.port)
  const definitions = tenantDefinitions()

  await cluster.transferTo(1)
  await cluster.stopMember(2)
  expect((await api('POST definitions', definitions)).status).toBe(204)
  expect(await publishAt(cluster.port, 'other.paid')).toBe(403)

  await cluster.startMember(2)
  await cluster.transferTo(2)
  await cluster.stopMember(1)
  expect(await publishAt(cluster.port, 'other.paid')).toBe(403)
  expect((await api('POST definitions', definitions)).status).toBe(204)
})
