import { join } from 'node:path'
import { afterAll, beforeAll, expect, it, onTestFinished, vi } from 'vitest'
import { DiskThread } from '../../src/host/disk/disk-thread.ts'
import { type BrokerCluster, startBrokerCluster } from '../mq/cluster-broker.ts'

const PATIENT = { timeout: 60_000 }

let cluster: BrokerCluster
beforeAll(async () => {
  cluster = await startBrokerCluster({ monitoringPort: 0, managementPort: 0 })
})
afterAll(() => cluster.stop())

const readiness = async (member) =>
  (await fetch(`http://127.0.0.1:${cluster.servers[member].monitoringPort}/readyz`)).text()

it('a follower that is low on disk space blocks publishers, unless it is down', async () => {
  const follower = ((await cluster.leader()) + 1) % 3
  const other = (follower + 1) % 3
  const { run } = DiskThread.prototype
  const spy = vi.spyOn(DiskThread.prototype, 'run').mockImplementation(function (name, ...args) {
    // Below the reserve of the broker, and enough for the log.
    const isSmall = name === 'freeBytes' && args[0].startsWith(join(cluster.folder, `${follower}`))
    return isSmall ? Promise.resolve(130 * 2 ** 20) : run.call(this, name, ...args)
  })
  onTestFinished(() => spy.mockRestore())
  const alarms = async () => {
    const url = `http://127.0.0.1:${cluster.servers[other].managementPort}/api/health/checks/alarms`
    return await (await fetch(url, { headers: { authorization: `Basic ${btoa('guest:guest')}` } })).json()
  }
  await expect.poll(alarms, PATIENT).toMatchObject({ alarms: [{ resource: 'disk' }] })
  await expect.poll(() => readiness(other), PATIENT).toBe('ok\n')
  await cluster.stopMember(follower)
  await expect.poll(alarms, PATIENT).toEqual({ status: 'ok' })
  spy.mockRestore()
  await cluster.startMember(follower)
})
