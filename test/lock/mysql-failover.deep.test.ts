import { expect, it, onTestFinished } from 'vitest'
import { REPLICATED_ENGINES, startReplicatedMySql } from '../interop/mysql-failover.ts'
import { open, tokenOf } from './mysql-cases.ts'
import { itSurvivesFailovers } from './mysql-failover-cases.ts'

itSurvivesFailovers('MySQL 8.4')

it.each(REPLICATED_ENGINES)(
  'tokens on %s rise although a failover has lost the last grants',
  async (engine) => {
    const servers = await startReplicatedMySql(engine, { replication: 'asynchronous' })
    onTestFinished(() => servers.close())
    const locks = open(servers.url)
    await tokenOf(locks)
    await servers.stopReplication()
    for (const _ of [1, 2, 3]) await tokenOf(locks)
    const lost = await tokenOf(locks)

    await servers.crashAndPromote()
    const next = await tokenOf(open(servers.url))
    expect(next.domain).toBe(lost.domain)
    expect(next.value).toBeGreaterThan(lost.value)
  },
)
