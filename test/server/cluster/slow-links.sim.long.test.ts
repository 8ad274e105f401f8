import { expect, test } from 'vitest'
import { DeliveryLease } from '../../../src/server/broker/cluster/delivery-lease.ts'
import { slowUplinks } from './simulation/slow-uplinks.ts'

const MIB = 2 ** 20

/** Proposes `bytes` at once, in entries of `entryBytes`. The broker splits a large message into the largest entries. */
function propose(replica, bytes, entryBytes = replica.maxEntryBytes) {
  const data = new Uint8Array(entryBytes)
  return Promise.all(Array.from({ length: Math.ceil(bytes / entryBytes) }, () => replica.propose(data)))
}

/** Samples the broker's lease and every member's view of the leaders at each tick, from now on. */
async function observe({ time, nodes, until }) {
  const lease = new DeliveryLease(nodes[0].large, time.clock, { begin() {}, end() {}, resume() {} })
  const observed = { leaseGapMs: 0, leaders: new Set() }
  const tick = () => {
    lease.tick()
    if (lease.isServing && !lease.isHeld) observed.leaseGapMs += 25
    observed.leaders.add(nodes.flatMap(({ large, small }) => [large, small].map(leaderOf)).join())
    time.after(25, tick)
  }
  tick()
  await until(() => lease.isHeld)
  return observed
}

function leaderOf(replica) {
  const { leader, epoch } = replica.status()
  return `${leader}@${epoch}`
}

test('at 20 Mbit/s, 16 MiB are committed without an election, a gap in the lease or a second copy', async () => {
  const cluster = await slowUplinks()
  const [leader] = cluster.nodes
  const observed = await observe(cluster)
  const startMs = cluster.time.nowMs

  const indexes = await cluster.settled(propose(leader.large, 16 * MIB))
  await cluster.until(() => cluster.nodes.every(({ large }) => large.appliedIndex >= indexes.at(-1)))

  expect(observed.leaders.size).toBe(1)
  expect(observed.leaseGapMs).toBe(0)
  expect(cluster.nodes.flatMap(({ problems }) => problems)).toEqual([])
  const copiesBytes = 2 * indexes.length * leader.large.maxEntryBytes
  expect(leader.uplink.sentBytes).toBeLessThan(1.01 * copiesBytes)
  // The link stays busy.
  expect(cluster.time.nowMs - startMs).toBeLessThan((1.1 * copiesBytes) / 2_500)
})

test.each([
  { members: 3, delayMs: 0 },
  { members: 5, delayMs: 0 },
  { members: 3, delayMs: 40 },
])('small entries that fill the link leave the lease without a gap: %j', async (options) => {
  const cluster = await slowUplinks(options)
  const observed = await observe(cluster)
  await cluster.settled(propose(cluster.nodes[0].large, 4 * MIB, 20_000))
  expect(observed.leaders.size).toBe(1)
  expect(observed.leaseGapMs).toBe(0)
})

test("a group's writes and reports do not wait for the entries of another, in either direction", async () => {
  const cluster = await slowUplinks()
  const [leader, follower] = cluster.nodes
  const observed = await observe(cluster)
  let isCommitted = false
  const large = Promise.all([propose(leader.large, 3 * MIB), propose(follower.large, 3 * MIB)])
  void large.then(() => (isCommitted = true))

  while (!isCommitted) {
    await cluster.settled(follower.small.propose(Uint8Array.of(1)), 800)
    const report = new Promise((ended) => follower.small.reportToLeader(Uint8Array.of(1), ended))
    expect(await cluster.settled(report, 800)).toMatchObject({ type: 'committed' })
  }
  expect(observed.leaders.size).toBe(1)
})

test('after a broken connection, the probes do not repeat a large entry', async () => {
  const cluster = await slowUplinks()
  const [leader] = cluster.nodes
  const committed = propose(leader.large, 1)
  await cluster.pass(100)
  for (const link of cluster.connections(leader, cluster.nodes[1])) link.reset()

  const [index] = await cluster.settled(committed)
  await cluster.until(() => cluster.nodes.every(({ large }) => large.appliedIndex >= index))
  expect(leader.uplink.sentBytes).toBeLessThan(2.2 * leader.large.maxEntryBytes)
})

test('the window grows to the speed of a fast link with a long round trip', async () => {
  const cluster = await slowUplinks({ bitsPerSecond: 1e9, delayMs: 50 })
  // The initial window would need 13 s.
  await expect(cluster.settled(propose(cluster.nodes[0].large, 8 * MIB), 2_000)).resolves.toBeDefined()
})

test('replication recovers its speed when the round trip rises during writes', async () => {
  const cluster = await slowUplinks({ bitsPerSecond: 1e9 })
  const committed = propose(cluster.nodes[0].large, 10 * MIB)
  await cluster.until(() => cluster.nodes[0].uplink.sentBytes > MIB)
  for (const { uplink } of cluster.nodes) uplink.delayMs = 50
  // The smallest window would need 14 s.
  await expect(cluster.settled(committed, 8_000)).resolves.toBeDefined()
})

test('a leader whose data links are down loses its leadership, although its main links are up', async () => {
  const cluster = await slowUplinks()
  const [leader, ...followers] = cluster.nodes
  for (const follower of followers) {
    cluster.network.silence(follower.member.id, 1, true)
    const [_main, ...dataLinks] = cluster.connections(leader, follower)
    for (const link of dataLinks) link.reset()
  }
  // The leader repeats a heartbeat on the main link only while entries are in flight.
  leader.large.propose(Uint8Array.of(1)).catch(() => undefined)

  await cluster.until(() => leader.large.status().role !== 'leader', 2_000)
  expect(leader.problems).toEqual([])
  expect(leader.peers.status()).toMatchObject([{ connected: false }, { connected: false }])
})

test('a leader whose data links are open but deliver nothing is replaced before their idle timeout', async () => {
  const cluster = await slowUplinks()
  const [leader, ...followers] = cluster.nodes
  for (const follower of followers) {
    const [_main, ...dataLinks] = cluster.connections(leader, follower)
    for (const link of dataLinks) link.swallow()
  }
  leader.large.propose(new Uint8Array(100_000)).catch(() => undefined)

  await cluster.until(() => followers.some(({ large }) => large.status().role === 'leader'), 2_500)
  const successor = followers.find(({ large }) => large.status().role === 'leader')
  await expect(cluster.settled(successor.large.propose(Uint8Array.of(1)), 200)).resolves.toBeDefined()
})
