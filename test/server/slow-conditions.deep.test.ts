// Real servers with the default settings; needs an idle machine. The gate checks the protocols alone on virtual time, in
// test/protocols/consensus/slow-conditions.sim.test.ts.
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { connect } from '../../src/index.ts'
import { connect as connectMap } from '../../src/kv/index.ts'
import { ClusterProcesses } from './cluster/processes/cluster-processes.ts'
import { loopbackHosts } from './cluster/processes/hosts.ts'
import { proxiedHosts } from './cluster/processes/proxied-hosts.ts'

const PROTOCOLS = ['raft', 'zab', 'paxos']
const timeoutMs = 90_000
const preload = `NODE_OPTIONS=--require "${resolve('test/server/cluster/fixtures/slow-syncs.cjs')}"`

async function started(hosts, consensus, flags = []) {
  const cluster = await ClusterProcesses.start(hosts, ['--consensus', consensus, ...flags])
  onTestFinished(() => cluster.close())
  return cluster
}

/** Publishes with confirms, consumes, takes a lock and writes to a CP data set. Returns the fencing token. */
async function useMember(address, round) {
  const app = await connect(`fenbu://${address}`, {
    name: 'test',
    timeoutMs,
    registry: { cacheFolder: false },
  })
  try {
    const queue = app.queue(round, { replicated: true })
    const sent = Array.from({ length: 50 }, (_, number) => number)
    await Promise.all(sent.map((number) => queue.send(number, { timeoutMs })))
    const received = new Set()
    await queue.consume(async (number) => void received.add(number), { concurrency: 25 })
    await expect.poll(() => received, { timeout: timeoutMs }).toEqual(new Set(sent))
    const lease = await app.lock('ledger')
    await app.kv('rounds', { consistency: 'cp' }).put(round, true, { timeoutMs })
    await lease.close()
    return BigInt(lease.token.value)
  } finally {
    await app.close()
  }
}

/** Uses a follower of the broker's group, which relays, before and after the leader is killed. */
async function expectService(cluster) {
  const leader = await cluster.leader('mq')
  const follower = cluster.places.addresses[(leader + 1) % 3]
  const before = await useMember(follower, 'before')
  await cluster.kill(await cluster.leader('mq'))
  await cluster.leader('mq')
  const survivor = cluster.places.addresses.find((_, member) => cluster.isUp(member))
  expect(await useMember(survivor, 'after')).toBeGreaterThan(before)
}

test.each(PROTOCOLS)('%s serves and fails over with one-way delays of 100 ms', async (consensus) => {
  const cluster = await started(await proxiedHosts(3, 100), consensus)
  const askedMs = performance.now()
  await cluster.report(0)
  expect(performance.now() - askedMs).toBeGreaterThan(190)
  await expectService(cluster)
})

async function startedWithSlowSyncs(consensus, syncMs) {
  const prefix = () => ['env', preload, `SYNC_DELAY_MS=${syncMs}`]
  return await started({ ...(await loopbackHosts(3)), prefix }, consensus)
}

test.each(PROTOCOLS)(
  '%s serves and fails over with syncs of 300 ms, and warns of them',
  async (consensus) => {
    const cluster = await startedWithSlowSyncs(consensus, 300)
    await expectService(cluster)
    await expect.poll(() => cluster.said.join()).toContain('disk.slow')
  },
)

// Without a lock: opening its session takes several commits, which can exceed the client's time limit.
test('raft elects, commits and fails over with syncs of 1 s', async () => {
  const cluster = await startedWithSlowSyncs('raft', 1_000)
  const map = connectMap(`fenbu://${cluster.places.addresses.join()}`)
  onTestFinished(() => map.close())
  const put = (key) => map.put(key, new Uint8Array(1), { timeoutMs }).then(() => 'committed', String)
  await expect.poll(() => put('before'), { timeout: timeoutMs }).toBe('committed')
  await cluster.kill(await cluster.leader('kv'))
  await expect.poll(() => put('after'), { timeout: timeoutMs }).toBe('committed')
})

test('an idle leader whose disk hangs is replaced and not ready, recovers, and stops once its disk returns', async () => {
  const folder = await mkdtemp(join(tmpdir(), 'fenbu-hung-'))
  onTestFinished(() => rm(folder, { recursive: true }))
  const hangFile = (member) => join(folder, `${member}`)
  const prefix = (member) => ['env', preload, `SYNC_HANG_FILE=${hangFile(member)}`]
  const cluster = await started({ ...(await loopbackHosts(3)), prefix }, 'raft', ['--monitoring', '0'])
  const eventually = (read) => expect.poll(read, { timeout: timeoutMs })
  const hung = await cluster.leader('mq')
  const [address, other] = [hung, (hung + 1) % 3].map((member) => cluster.places.addresses[member])
  await eventually(() => cluster.said[hung]).toContain('server.ready')
  const [, port] = /monitoringPort\D+(\d+)/.exec(cluster.said[hung])
  const page = async (path) => (await fetch(`http://127.0.0.1:${port}/${path}`)).text()
  await useMember(other, 'before')
  const app = await connect(`fenbu://${address}`, { name: 'test', registry: { cacheFolder: false } })
  const flags = app.kv('flags', { consistency: 'ap', type: 'map' })
  await flags.put('flag', 1)

  await writeFile(hangFile(hung), '')
  await eventually(() => page('readyz')).toMatch(/^quorum: .*\nsync: /)
  await eventually(() => cluster.said[hung]).toContain('disk.slow')
  expect(await page('metrics')).toMatch(/^fenbu_log_slow_syncs_total [1-9]/m)
  await expect(flags.put('flag', 2, { timeoutMs: 1_000 })).rejects.toMatchObject({ outcome: 'not-executed' })
  await useMember(other, 'meanwhile')
  expect(await cluster.leader('mq')).not.toBe(hung)

  await rm(hangFile(hung))
  await eventually(() => page('readyz')).toBe('ok\n')
  await useMember(address, 'after')
  await app.close()

  await writeFile(hangFile(hung), '')
  await eventually(() => page('readyz')).toContain('sync: ')
  cluster.signal(hung, 'SIGTERM')
  await eventually(() => page('readyz')).toContain('stopping: ')
  await useMember(other, 'stopping')
  await rm(hangFile(hung))
  expect(await cluster.ended(hung)).toBe(true)
  await cluster.start(hung)
})
