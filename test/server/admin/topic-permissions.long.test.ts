import { expect, it, onTestFinished } from 'vitest'
import { startBrokerCluster } from '../broker/cluster-broker.ts'
import { apiAt } from './api.ts'
import { publishAt, tenantDefinitions } from './topic-permissions.ts'

it('a cluster stores its first topic permissions only with every member, and then needs only a majority', async () => {
  const cluster = await startBrokerCluster()
  onTestFinished(() => cluster.stop())
  const api = apiAt(cluster.port)
  const definitions = tenantDefinitions()

  await cluster.transferTo(1)
  await cluster.stopMember(2)
  expect((await api('POST definitions', definitions)).body.warnings).toEqual([
    expect.stringMatching(`can use every routing key.*start or upgrade ${cluster.addresses[2]}`),
  ])
  expect((await api('PUT topic-permissions/%2F/tenant', definitions.topic_permissions[1])).status).toBe(400)
  expect(await publishAt(cluster.port, 'other.paid')).toBe('basic.ack')

  await cluster.startMember(2, { definitions })
  await cluster.transferTo(2)
  await cluster.stopMember(1)
  expect(await publishAt(cluster.port, 'other.paid')).toBe(403)
  expect((await api('POST definitions', definitions)).status).toBe(204)
})
