import { expect, it } from 'vitest'
import { askServer } from '../../src/cluster/peers/index.ts'
import { connect, connectDataSets } from '../../src/kv/index.ts'
import { CURRENT, importFrom, releasesSince } from './released-build.js'
import { startReleasedCluster } from './released-cluster.ts'

const timeoutMs = 60_000

it('a cluster of 0733f47 gains data sets by a rolling upgrade, and its members receive no unknown command', async () => {
  const { addresses, upgrade } = await startReleasedCluster('0733f47')
  await using map = connect(`fenbu://${addresses[2]}`, { timeoutMs })
  await map.put('balances', Uint8Array.of(1))

  await upgrade(0)
  await upgrade(1)
  // The first host is the released server, which does not speak the protocol.
  await using data = connectDataSets(`fenbu://${addresses.toReversed().join()}`, { timeoutMs })
  const visitors = data.open('visitors', { consistency: 'ap', type: 'counter', convergeMs: 1_000 })
  expect(await visitors.increment(5)).toBe(5)
  await expect.poll(() => visitors.status()).toMatchObject({ lagging: [{ address: addresses[2] }] })
  const balances = data.open('balances')
  await expect(balances.put('alice', 1, { timeoutMs: 500 })).rejects.toMatchObject({ code: 'KV_UNAVAILABLE' })
  const { groups } = await askServer(addresses[2], { ask: 'report' })
  expect(groups.map(({ name }) => name)).toEqual(['coordination', 'kv'])
  expect(JSON.stringify(groups)).not.toContain('cannot read')

  await upgrade(2)
  expect(await balances.put('alice', 1, { ifVersion: 0 })).toMatchObject({ done: true })
  await using last = connectDataSets(`fenbu://${addresses[2]}`, { timeoutMs })
  await expect.poll(() => last.open('visitors', { consistency: 'ap', type: 'counter' }).get()).toBe(5)
  expect((await last.open('balances').get('alice'))?.value).toBe(1)
  expect((await map.get('balances'))?.value).toEqual(Uint8Array.of(1))
})

it.each(releasesSince('cb9c403'))(
  'a cluster of %s replicates its data sets during a rolling upgrade',
  async (release) => {
    const { build, addresses, upgrade } = await startReleasedCluster(release)
    const counter = { consistency: 'ap', type: 'counter' }
    let writes = 0
    async function onEveryMember(work) {
      for (const version of [build, CURRENT])
        for (const address of addresses) {
          const { connectDataSets } = await importFrom(version, 'fenbu/kv')
          await using data = connectDataSets(`fenbu://${address}`, { timeoutMs })
          await work(data.open('balances'), data.open('visitors', counter))
        }
    }
    async function writeAndRead() {
      await onEveryMember(async (balances, visitors) => {
        // The linearizable read waits for a leader, so the write does not meet an election.
        expect((await balances.get('alice'))?.value ?? 0).toBe(writes)
        await balances.put('alice', ++writes)
        await visitors.increment()
      })
      await onEveryMember((_, visitors) => expect.poll(() => visitors.get()).toBe(writes))
    }
    await writeAndRead()
    for (const at of addresses.keys()) {
      await upgrade(at)
      await writeAndRead()
    }
  },
)
