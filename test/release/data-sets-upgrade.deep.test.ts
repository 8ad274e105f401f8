import { expect, it, onTestFinished } from 'vitest'
import { connectDataSets } from '../../src/kv/index.ts'
import { CURRENT, importFrom, releasesSince } from './released-build.js'
import { startReleasedCluster } from './released-cluster.ts'

const timeoutMs = 60_000

it('a cluster of 0733f47 gains data sets when it is upgraded with a stop, and keeps its byte map', async () => {
  const { build, addresses, upgrade } = await startReleasedCluster('0733f47')
  const map = (await importFrom(build, 'fenbu/kv')).connect(`fenbu://${addresses[2]}`, { timeoutMs })
  onTestFinished(() => map.close())
  await map.put('balances', Uint8Array.of(1))

  await upgrade([0, 1, 2])
  const counter = { consistency: 'ap', type: 'counter' }
  await using first = connectDataSets(`fenbu://${addresses[0]}`, { timeoutMs })
  expect(await first.open('visitors', counter).increment(5)).toBe(5)
  expect(await first.open('balances').put('alice', 1, { ifVersion: 0 })).toMatchObject({ done: true })

  await using last = connectDataSets(`fenbu://${addresses[2]}`, { timeoutMs })
  await expect.poll(() => last.open('visitors', counter).get()).toBe(5)
  expect((await last.open('balances').get('alice'))?.value).toBe(1)
  expect([...(await map.get('balances')).value]).toEqual([1])
})

it.each(releasesSince('cb9c403'))(
  'a cluster of %s replicates its data sets through its upgrade, and serves the clients of that release',
  async (release) => {
    const { build, addresses, upgrade, upgradeSteps } = await startReleasedCluster(release)
    const counter = { consistency: 'ap', type: 'counter' }
    let writes = 0
    async function onEveryMember(versions, work) {
      for (const version of versions)
        for (const address of addresses) {
          const { connectDataSets } = await importFrom(version, 'fenbu/kv')
          await using data = connectDataSets(`fenbu://${address}`, { timeoutMs })
          await work(data.open('balances'), data.open('visitors', counter))
        }
    }
    async function writeAndRead(versions) {
      await onEveryMember(versions, async (balances, visitors) => {
        // The linearizable read waits for a leader, so the write does not meet an election.
        expect((await balances.get('alice'))?.value ?? 0).toBe(writes)
        await balances.put('alice', ++writes)
        await visitors.increment()
      })
      await onEveryMember(versions, (_, visitors) => expect.poll(() => visitors.get()).toBe(writes))
    }
    await writeAndRead([build])
    for (const members of upgradeSteps) {
      await upgrade(members)
      await writeAndRead([build, CURRENT])
    }
  },
)
