import { expect, it, onTestFinished } from 'vitest'
import { Client } from './client.ts'
import { newBrokerCluster } from './cluster-broker.ts'

it('a member that is limited to coordination holds the broker back', async () => {
  const cluster = await newBrokerCluster()
  onTestFinished(() => cluster.stop())
  await Promise.all([
    cluster.startMember(0),
    cluster.startMember(1),
    cluster.startMember(2, { only: ['coordination'] }),
  ])
  await expect(Client.open(cluster.port)).rejects.toThrow(`support it; waiting for ${cluster.addresses[2]}`)
  await cluster.stopMember(2)
  await cluster.startMember(2)
  await expect.poll(() => Client.open(cluster.port).then((client) => client.close())).toBeUndefined()
})
