import { cp, mkdtemp, readdir, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { connectDataSets } from '../../src/kv/index.ts'
import { askServer } from '../../src/server/cluster/peers/index.ts'
import { startServer } from '../../src/server/index.ts'
import { loopbackHosts } from '../server/cluster/processes/hosts.ts'

const timeoutMs = 60_000
const PATIENT = { timeout: timeoutMs }

async function newCluster(size) {
  const folder = await mkdtemp(join(tmpdir(), 'fenbu-ap-members-'))
  const { addresses } = await loopbackHosts(size)
  const servers = []
  const stop = (...members) => Promise.all(members.map((member) => servers[member].close()))
  const counters = addresses.map((address) => {
    const client = connectDataSets(`fenbu://${address}`, { timeoutMs })
    onTestFinished(() => client.close())
    return client.open('likes', { consistency: 'ap', type: 'counter', convergeMs: 3_600_000 })
  })
  onTestFinished(async () => {
    await stop(...servers.keys())
    await rm(folder, { recursive: true })
  })
  const start = async (member, waitForMajority = false) => {
    servers[member] = await startServer({
      port: Number(addresses[member].split(':')[1]),
      data: join(folder, `${member}`),
      only: ['coordination', 'kv'],
      cluster: { members: addresses, onProblem: () => undefined, waitForMajority },
    })
  }
  await Promise.all(addresses.map((_, member) => start(member, true)))
  // Each member opens the group of the CP data sets shortly after its start.
  for (const address of addresses) {
    await using client = connectDataSets(`fenbu://${address}`, { timeoutMs })
    await client.open('any').get('any')
  }
  const admin = (request) => askServer(addresses[1], request, { timeoutMs })
  return { at: (...names) => join(folder, ...names), addresses, servers, counters, start, stop, admin }
}

/** Removes member 0 of three while it is down. */
async function stopAndRemove({ servers, stop, admin }) {
  await stop(0)
  // A change whose outcome is unknown is repeated, and may then find no such member.
  await expect
    .poll(async () => {
      await admin({ ask: 'remove', node: servers[0].identity.nodeId }).catch(() => undefined)
      return (await admin({ ask: 'report' })).groups.map(({ voters }) => voters.length)
    }, PATIENT)
    .toEqual([2, 2, 2])
}

const refusal = (counter) => counter.increment(1, { timeoutMs: 500 }).then(String, String)

it('a member that was removed while it was down refuses AP writes, also after a restart, until it is added again', async () => {
  const cluster = await newCluster(3)
  const { addresses, counters, start, stop, admin } = cluster
  await stopAndRemove(cluster)
  await start(0)
  await expect.poll(() => refusal(counters[0]), PATIENT).toMatch(/not a member/)
  await stop(0, 1, 2)
  await start(0)
  await expect
    .poll(() => counters[0].get({ timeoutMs: 500 }).then(String, String), PATIENT)
    .toMatch(/not a member/)
  await expect(counters[0].increment(1, { timeoutMs: 100 })).rejects.toMatchObject({
    code: expect.toBeOneOf(['KV_UNAVAILABLE', 'KV_TIMEOUT']),
  })

  await Promise.all([start(1, true), start(2, true)])
  const add = () => admin({ ask: 'add', address: addresses[0] }).then(() => 'done', String)
  await expect.poll(add, PATIENT).toBe('done')
  await counters[0].increment(1_000_000)
  await expect.poll(() => counters[1].get(), PATIENT).toBeGreaterThanOrEqual(1_000_000)
})

it('a member that was down from its removal until all others had restarted refuses AP writes, until it is added again', async () => {
  const cluster = await newCluster(3)
  const { at, addresses, servers, counters, start, stop, admin } = cluster
  await stopAndRemove(cluster)
  await stop(1, 2)
  await Promise.all([start(1, true), start(2, true)])
  await start(0)
  await expect.poll(() => refusal(counters[0]), PATIENT).toMatch(/not a member/)
  const notices = [1, 2].map((member) => `removed-by-${servers[member].identity.nodeId}`)
  await expect.poll(() => readdir(at('0', 'data-ap')), PATIENT).toEqual(expect.arrayContaining(notices))

  const add = () => admin({ ask: 'add', address: addresses[0] }).then(() => 'done', String)
  await expect.poll(add, PATIENT).toBe('done')
  await counters[0].increment(1_000_000)
  await expect.poll(() => counters[1].get(), PATIENT).toBeGreaterThanOrEqual(1_000_000)
})

it('a member that starts alone on an older copy has not converged, and hands its writes over before it stops', async () => {
  const { at, servers, counters, start, stop } = await newCluster(2)
  await stop(0)
  await cp(at('0'), at('copy'), { recursive: true })
  await start(0)
  await expect.poll(() => counters[0].status(), PATIENT).toMatchObject({ converged: true })
  await counters[0].increment(1)
  await expect.poll(() => counters[1].get(), PATIENT).toBe(1)
  await stop(0, 1)
  await rm(at('0'), { recursive: true })
  await cp(at('copy'), at('0'), { recursive: true })

  await start(0)
  const died = new Promise((resolve) => servers[0].onDeath(resolve))
  expect(await counters[0].status()).toMatchObject({ converged: false })
  await counters[0].increment(10)
  await start(1)
  expect(await died).toMatchObject({ code: 'CLUSTER_DATA_OLDER' })
  expect(await counters[1].get()).toBe(11)
  await stop(0, 1)
  await expect(start(0)).rejects.toMatchObject({ code: 'CLUSTER_DATA_OLDER' })
})
