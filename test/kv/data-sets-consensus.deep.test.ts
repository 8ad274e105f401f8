import { cp, mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { connectDataSets, type DataSets } from '../../src/kv/index.ts'
import { restoreData } from '../../src/server/backup/restoration.ts'
import { type FenbuServer, startServer } from '../../src/server/index.ts'
import { loopbackHosts } from '../server/cluster/processes/hosts.ts'
import { apContract } from './ap-contract.ts'
import { cpContract } from './cp-contract.ts'

describe.each(['zab', 'paxos'] as const)('data sets on a cluster that runs %s', (consensus) => {
  let folder: string
  let members: readonly string[]
  let servers: FenbuServer[]
  let clients: DataSets[]

  async function start(generation: string): Promise<void> {
    const cluster = { members, consensus, onProblem: () => undefined }
    servers = await Promise.all(
      members.map((member, at) =>
        startServer({
          port: Number(member.split(':')[1]),
          data: join(folder, `${generation}${at}`),
          cluster,
        }),
      ),
    )
  }

  beforeAll(async () => {
    folder = await mkdtemp(join(tmpdir(), 'fenbu-data-consensus-'))
    members = (await loopbackHosts(3)).addresses
    await start('first')
    clients = members.map((member) => connectDataSets(`fenbu://${member}`, { timeoutMs: 60_000 }))
    for (const client of clients) await client.open('any').get('any')
  })
  afterAll(async () => {
    for (const client of clients) await client.close()
    await Promise.all(servers.map((server) => server.close()))
    await rm(folder, { recursive: true })
  })

  describe('a CP data set', () => cpContract(() => [clients[0]!, clients[1]!]))
  describe('an AP data set', () => apContract(() => [clients[0]!, clients[1]!]))

  it('copies of one restored backup are different AP replicas', async () => {
    const counters = clients.map((client) => client.open('visitors', { consistency: 'ap', type: 'counter' }))
    await counters[0]!.increment(100)
    const { version } = await clients[0]!.open('kept').put('a', 1)
    await Promise.all(servers.map((server) => server.close()))
    await restoreData(join(folder, 'first0'), undefined, join(folder, 'ledger'), { newLedger: true })
    for (const at of members.keys())
      await cp(join(folder, 'first0'), join(folder, `second${at}`), { recursive: true })
    await start('second')

    await Promise.all(counters.map((counter) => counter.increment()))
    await expect.poll(() => Promise.all(counters.map((counter) => counter.get()))).toEqual([103, 103, 103])
    expect(await clients[1]!.open('kept').get('a')).toEqual({ value: 1, version })
    expect((await clients[2]!.open('kept').put('a', 2)).version).toBeGreaterThan(2 ** 40)
  })
})
