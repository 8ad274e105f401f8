import { expect, it, onTestFinished, vi } from 'vitest'
import { startReplicatedMySql } from '../interop/mysql-failover.ts'
import { open, order, PATIENT } from './mysql-cases.ts'
import { until } from './outage.ts'

async function start(engine, options = {}) {
  const servers = await startReplicatedMySql(engine, options)
  onTestFinished(() => servers.close())
  return servers
}

export function itKeepsListsWhileCommitsStall(engine) {
  it(`a consumer keeps its list while a semi-synchronous replica of ${engine} blocks all renewals`, async () => {
    const servers = await start(engine)
    // Without a grace period, only the unconfirmed expiry protects the list.
    const [provider, consumer] = [
      await open(servers.url, { sessionTimeoutMs: 3_000 }),
      await open(servers.url, { confirmGraceMs: 0 }),
    ]
    const { instance } = await provider.register(order(7001))
    const watch = consumer.watch('order')
    expect((await watch.ready(PATIENT)).instances).toEqual([instance])

    await servers.stopReplication()
    // An empty list is also kept for a moment, so the test waits until the read has failed.
    await until(() => consumer.status().problem !== undefined || watch.current.instances.length === 0)
    expect(watch.current).toMatchObject({ source: 'kept', instances: [instance] })

    await servers.crashAndPromote()
    await vi.waitFor(
      () => expect(watch.current).toMatchObject({ source: 'live', instances: [instance] }),
      60_000,
    )
  })
}

export function itRestoresLostRows(engine) {
  it(`providers restore the rows that a failover of ${engine} has lost`, async () => {
    const servers = await start(engine, { replication: 'asynchronous' })
    const provider = await open(servers.url, { verifyMs: 500 })
    const first = await provider.register(order(7001))
    await servers.stopReplication()
    await first.update({ weight: 7 })
    await provider.register(order(7002))
    const { instances } = await provider.watch('order').ready(PATIENT)
    expect(instances).toHaveLength(2)

    await servers.crashAndPromote()
    const watch = (await open(servers.url)).watch('order')
    await vi.waitFor(() => expect(watch.current).toMatchObject({ source: 'live', instances }), 60_000)
  })
}
