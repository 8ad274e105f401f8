import { cp, mkdtemp, readFile, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { basename, join } from 'node:path'
import { describe, expect, it, onTestFinished } from 'vitest'
import { connect } from '../../src/index.ts'
import { restoreData } from '../../src/server/backup/restoration.ts'
import { startServer } from '../../src/server/index.ts'
import { run } from '../../src/tools/cli/run.ts'
import { repeatsInDeepRun } from '../effort.ts'
import { type BrokerCluster, newBrokerCluster } from './broker/cluster-broker.ts'
import { loopbackHosts } from './cluster/processes/hosts.ts'

const OPTIONS = { name: 'test', timeoutMs: 60_000, registry: { cacheFolder: false } }

async function prepared(consensus) {
  const cluster = await newBrokerCluster({ cluster: { consensus } })
  onTestFinished(() => cluster.stop())
  return cluster
}

async function started(consensus) {
  const cluster = await prepared(consensus)
  await Promise.all(cluster.addresses.map((_, member) => cluster.startMember(member)))
  await cluster.leader()
  return cluster
}

/** Writes to a queue and to both kinds of data sets, and takes a lock. Returns the fencing token. */
async function write(cluster: BrokerCluster, text: string): Promise<bigint> {
  const app = await connect(`fenbu://${cluster.addresses.join()}`, OPTIONS)
  try {
    await app.queue('notes', { replicated: true }).send(text)
    await app.kv('notes', { consistency: 'cp' }).put(text, true)
    await app.kv('count', { consistency: 'ap', type: 'counter' }).increment()
    const lease = await app.lock('ledger')
    await lease.close()
    return BigInt(lease.token.value)
  } finally {
    await app.close()
  }
}

async function expectWritten(cluster: BrokerCluster, texts: readonly string[]): Promise<void> {
  const app = await connect(`fenbu://${cluster.addresses.join()}`, OPTIONS)
  try {
    const received = new Set()
    await app.queue('notes', { replicated: true }).consume(async (text) => void received.add(text))
    await expect.poll(() => received).toEqual(new Set(texts))
    const { entries } = await app.kv('notes', { consistency: 'cp' }).list()
    expect(entries.map(({ key }) => key)).toEqual(texts.toSorted())
    await expectCounted(cluster.addresses.join(), texts.length)
  } finally {
    await app.close()
  }
}

async function expectCounted(addresses: string, count: number): Promise<void> {
  const app = await connect(`fenbu://${addresses}`, OPTIONS)
  try {
    await expect.poll(() => app.kv('count', { consistency: 'ap', type: 'counter' }).get()).toBe(count)
  } finally {
    await app.close()
  }
}

/** Lock files hold sockets, which no backup has. */
const copy = (from: string, to: string) =>
  cp(from, to, { recursive: true, filter: (path) => !basename(path).startsWith('lock.') })

it.each(['raft', 'zab', 'paxos'])(
  'coordination, data sets and the broker run on %s, through the loss of a leader and a restart of all',
  async (consensus) => {
    const cluster = await started(consensus)
    expect((await cluster.ask(0, { ask: 'report' })).consensus).toBe(consensus)
    const first = await write(cluster, 'before')
    await cluster.transferTo(1)
    await cluster.stopMember(1)
    const second = await write(cluster, 'without the leader')
    await cluster.kill()
    await Promise.all(cluster.addresses.map((_, member) => cluster.startMember(member)))
    const third = await write(cluster, 'after the restart')

    await expectWritten(cluster, ['before', 'without the leader', 'after the restart'])
    expect(second).toBeGreaterThan(first)
    expect(third).toBeGreaterThan(second)
  },
)

describe.each(['zab', ...repeatsInDeepRun('paxos')])('a cluster on %s', (consensus) => {
  it('refuses membership changes and other protocols, and replaces a lost member by a restore of all', async () => {
    const lost = await started(consensus)
    const before = await write(lost, 'kept')
    const fixed = { code: 'CLUSTER_MEMBERS_FIXED', outcome: 'not-executed' }
    await expect(lost.ask(0, { ask: 'add', address: lost.addresses[1] })).rejects.toMatchObject(fixed)
    await expect(lost.ask(0, { ask: 'remove', node: lost.servers[1].identity.nodeId })).rejects.toMatchObject(
      fixed,
    )

    // An AP write is acknowledged before the other members have it.
    const backedUp = 0
    await expectCounted(lost.addresses[backedUp], 1)
    // A transfer ends only when the new leader has every entry.
    await lost.transferTo(backedUp)
    const emptied = 1
    await lost.stopMember(emptied)
    const data = join(lost.folder, `${emptied}`)
    const port = lost.portOf(emptied)
    for (const other of [undefined, consensus === 'zab' ? 'paxos' : 'zab'])
      await expect(
        startServer({ data, port, cluster: { members: lost.addresses, consensus: other } }),
      ).rejects.toMatchObject({
        code: 'SERVER_CONSENSUS_DIFFERS',
        message: expect.stringContaining(`start it with --consensus ${consensus}`),
      })
    await rm(data, { recursive: true })
    await expect(startServer({ data, port, cluster: { members: lost.addresses } })).rejects.toMatchObject({
      code: 'CLUSTER_CONSENSUS_DIFFERS',
      message: expect.stringContaining(
        `runs --consensus ${consensus}, but ${lost.addresses[emptied]} runs --consensus raft`,
      ),
    })
    await expect(lost.startMember(emptied)).rejects.toMatchObject(fixed)

    // The procedure of docs/operating/backup-restore.md.
    await lost.kill()
    const restored = join(lost.folder, 'copy')
    const ledger = join(lost.folder, 'restores')
    await copy(join(lost.folder, `${backedUp}`), restored)
    await expect(restoreData(restored, lost.addresses[0], ledger)).rejects.toMatchObject({
      code: 'OPTION_INVALID',
    })
    expect(await run(['cluster', 'restore', restored, '--ledger', ledger, '--new-ledger'])).toBe(0)
    await expect(startServer({ data: restored, port: 0 })).rejects.toMatchObject({
      code: 'SERVER_ROLE_DIFFERS',
    })
    const cluster = await prepared(consensus)
    for (const member of cluster.addresses.keys()) await copy(restored, join(cluster.folder, `${member}`))
    const servers = await Promise.all(cluster.addresses.map((_, member) => cluster.startMember(member)))

    expect(new Set(servers.map(({ identity }) => identity.nodeId)).size).toBe(3)
    expect(await write(cluster, 'new')).toBeGreaterThan(before)
    await cluster.stopMember(0)
    await cluster.startMember(0)
    await expectWritten(cluster, ['kept', 'new'])
  })
})

describe('a data folder of Raft', () => {
  it('keeps the identity format of the release, and is refused with another protocol', async () => {
    const data = await mkdtemp(join(tmpdir(), 'fenbu-consensus-'))
    onTestFinished(() => rm(data, { recursive: true }))
    const { addresses: members } = await loopbackHosts(1)
    const options = { data, port: Number(members[0].split(':')[1]) }
    await (await startServer({ ...options, cluster: { members } })).close()

    const identity = JSON.parse(await readFile(join(data, 'identity.json'), 'utf8'))
    expect(Object.keys(identity)).toEqual([
      'format',
      'clusterId',
      'nodeId',
      'incarnation',
      'founders',
      'check',
    ])
    expect(identity.format).toBe(1)
    await expect(startServer({ ...options, cluster: { members, consensus: 'zab' } })).rejects.toMatchObject({
      code: 'SERVER_CONSENSUS_DIFFERS',
    })
    await expect(startServer({ ...options, cluster: { members, consensus: 'vr' } })).rejects.toMatchObject({
      code: 'OPTION_INVALID',
    })
  })
})
