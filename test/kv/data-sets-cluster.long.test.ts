import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import { connect } from '../../src/index.ts'
import { connectDataSets, type DataSets } from '../../src/kv/index.ts'
import { restoreData } from '../../src/server/backup/restoration.ts'
import { askServer } from '../../src/server/cluster/peers/index.ts'
import { type FenbuServer, startServer } from '../../src/server/index.ts'
import { loopbackHosts } from '../server/cluster/processes/hosts.ts'
import { apContract } from './ap-contract.ts'
import { cpContract, take } from './cp-contract.ts'

const COUNTER = { consistency: 'ap', type: 'counter' } as const
const SECRET = 'known to the members alone'
const timeoutMs = 60_000

// The tests share one cluster, and the last ones take it apart.
describe('on a cluster that requires passwords', () => {
  let folder: string
  let addresses: readonly string[]
  let clients: [DataSets, DataSets]
  const servers: FenbuServer[] = []

  async function start(member: number, cluster = {}, data = `${member}`): Promise<void> {
    servers[member] = await startServer({
      port: Number(addresses[member]!.split(':')[1]),
      data: join(folder, data),
      only: ['coordination', 'kv'],
      coordination: { requireAuth: ['alice:aYXlLOpEooaV1cRAvUL1fp9Qt7E='] },
      cluster: { members: addresses, secret: SECRET, onProblem: () => undefined, ...cluster },
    })
  }

  const urlOf = (...members: number[]) =>
    `fenbu://alice:secret@${members.map((member) => addresses[member]).join()}`

  function clientOf(...members: number[]): DataSets {
    const client = connectDataSets(urlOf(...members), { timeoutMs })
    onTestFinished(() => client.close())
    return client
  }

  beforeAll(async () => {
    folder = await mkdtemp(join(tmpdir(), 'fenbu-data-cluster-'))
    addresses = (await loopbackHosts(3)).addresses
    await Promise.all([0, 1, 2].map((member) => start(member)))
    clients = [connectDataSets(urlOf(0), { timeoutMs }), connectDataSets(urlOf(1), { timeoutMs })]
    // Each member opens the group of the CP data sets shortly after its start.
    for (const client of clients) await client.open('any').get('any')
  })
  afterAll(async () => {
    for (const client of clients) await client.close()
    await Promise.all(servers.map((server) => server.close()))
    await rm(folder, { recursive: true })
  })

  it('takes its first version from the clock, whichever members get the first writes, also while one is down', async () => {
    await Promise.all(servers.map((server) => server.close()))
    await Promise.all([start(0), start(1)])
    onTestFinished(() => start(2))

    const written = await Promise.all([0, 1].map((member) => clientOf(member).open('first').put('key', 1)))
    for (const { version } of written) expect(version).toBeGreaterThan(2 ** 40)
  })

  describe('a CP data set', () => cpContract(() => clients))
  describe('an AP data set', () => apContract(() => clients))

  it('refuses a client without a password', async () => {
    await using data = connectDataSets(`fenbu://${addresses[0]}`)
    await expect(data.ready()).rejects.toMatchObject({ code: 'KV_AUTH_FAILED' })
  })

  it('a watch and a TTL continue on another member', async () => {
    const [set, writer] = [clientOf(0, 1).open('moving'), clientOf(2).open('moving')]
    const changes = take(await set.watch(), 3)
    await writer.put('a', 1, { ttlMs: 500 })
    await servers[0]!.close()
    await writer.put('b', 2)
    expect((await changes).map(({ type, key }) => `${type} ${key}`).sort()).toEqual([
      'delete a',
      'put a',
      'put b',
    ])
    await start(0)
  })

  it('a member that restarts alone serves AP data sets, and readYourWrites refuses its old state', async () => {
    const own = clientOf(0, 2).open('visitors', { ...COUNTER, readYourWrites: true })
    const alone = clientOf(2).open('visitors', COUNTER)
    await alone.increment()
    await expect.poll(() => own.get()).toBe(1)
    const prices = clientOf(2).open('prices', { consistency: 'cp', read: 'local' })
    await prices.put('pen', 3)
    await servers[2]!.close()
    await own.increment(10)
    await Promise.all([servers[0]!.close(), servers[1]!.close()])

    await start(2, { waitForMajority: false })
    expect(await alone.increment(100)).toBe(101)
    await clientOf(2).open('new', { consistency: 'ap', type: 'set' }).add('a')
    await expect(own.get({ timeoutMs: 1_200 })).rejects.toMatchObject({ code: 'KV_UNAVAILABLE' })
    // It cannot replay its CP log without a leader, and must not report the key as absent.
    await expect(prices.get('pen', { timeoutMs: 300 })).rejects.toMatchObject({ code: 'KV_UNAVAILABLE' })

    await start(0)
    expect((await prices.get('pen'))?.value).toBe(3)
    expect(await own.get()).toBeGreaterThanOrEqual(11)
    await expect.poll(() => alone.get()).toBe(111)
  })

  it('a restored backup counts on under a new replica id, and fills a new member', async () => {
    const oldId = servers[2]!.identity.nodeId
    await clientOf(2).open('kept').put('a', 1)
    await Promise.all(servers.map((server) => server.close()))
    const { nodeId } = await restoreData(join(folder, '2'), addresses[2], join(folder, 'ledger'), {
      newLedger: true,
    })
    expect(nodeId).not.toBe(oldId)
    await start(2, { members: [addresses[2]] })
    expect(await clientOf(2).open('visitors', COUNTER).increment(1_000)).toBe(1_111)

    const joining = start(0, { members: [addresses[0], addresses[2]] }, 'empty')
    await askServer(
      addresses[2]!,
      { ask: 'add', address: addresses[0]! },
      { credentials: { secret: SECRET }, timeoutMs },
    )
    await joining
    const added = clientOf(0)
    await expect.poll(() => added.open('visitors', COUNTER).get()).toBe(1_111)
    expect((await added.open('kept').get('a'))?.value).toBe(1)

    // The leader always learns of its own removal.
    const admin = { credentials: { secret: SECRET }, timeoutMs }
    await askServer(addresses[2]!, { ask: 'transfer', node: nodeId }, admin)
    await askServer(addresses[0]!, { ask: 'remove', node: nodeId }, admin)
    const removed = clientOf(2).open('visitors', COUNTER)
    await expect.poll(() => removed.get({ timeoutMs: 100 }).catch(String)).toMatch(/not a member/)
    await expect.poll(() => added.open('visitors', COUNTER).status()).toMatchObject({ converged: true })
  })
})

it('an embedded server keeps its data sets in its directory', async () => {
  const folder = await mkdtemp(join(tmpdir(), 'fenbu-embedded-data-'))
  onTestFinished(() => rm(folder, { recursive: true }))
  for (const run of [1, 2]) {
    await using app = await connect(`embedded:${folder}`, { timeoutMs })
    expect(await app.kv('starts', COUNTER).increment(1, { timeoutMs })).toBe(run)
    expect(await app.kv('flags').put('first', true, { ifVersion: 0 })).toMatchObject({ done: run === 1 })
  }
})
