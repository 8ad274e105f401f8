import { describe, expect, test } from 'vitest'
import { networkPeers } from '../../../src/server/cluster/peers/index.ts'
import { MapNode } from './simulation/map-node.ts'
import { VirtualCluster } from './simulation/virtual-cluster.ts'

const encoded = (text) => new TextEncoder().encode(text)

const put = (node, text) =>
  new Promise((changed, failed) =>
    node.map.change(
      { type: 'put', ifVersion: 0, expected: 0, key: 'key', value: encoded(text) },
      { changed, failed },
    ),
  )

const statusOf = (node) => node.map.replica.status()

/** No further disk operation of the node completes until the returned function is called. */
function hang({ disk }) {
  const { promise, resolve } = deferred()
  const complete = disk.complete.bind(disk)
  disk.complete = (mounted, finish) => promise.then(() => complete(mounted, finish))
  return () => {
    disk.complete = complete
    resolve()
  }
}

function deferred() {
  let resolve = () => {}
  const promise = new Promise((given) => {
    resolve = given
  })
  return { promise, resolve }
}

test('a group that opens later than the connections knows which members it can reach', async () => {
  const cluster = new VirtualCluster(MapNode, 'late', ['a', 'b', 'c'])
  const [a, b] = cluster.nodes
  for (const node of [a, b]) node.start()
  await cluster.until(() => cluster.leader !== undefined)
  const late = networkPeers(a.peers, {}).join({ name: 'late', world: cluster.time, owner: {} })
  expect(['b', 'c'].map((id) => late.isReachable(id))).toEqual([true, false])
})

describe.each(['raft', 'zab', 'paxos'])('a hung disk on %s', (consensus) => {
  async function started() {
    const cluster = new VirtualCluster(MapNode, 'hung', ['a', 'b', 'c'], 60, consensus)
    for (const node of cluster.nodes) node.start()
    await cluster.until(() => cluster.isWell)
    const { leader } = cluster
    await cluster.settled(put(leader, 'first'))
    await cluster.run(100)
    return { cluster, leader, followers: cluster.nodes.filter((node) => node !== leader) }
  }

  async function expectRecovery(cluster, node) {
    await cluster.run(1_100)
    await cluster.until(() => cluster.isWell)
    await cluster.settled(cluster.leader.map.replica.transfer(node.member.id))
    await cluster.until(() => cluster.isWell)
    await cluster.settled(put(node, 'last'))
    await cluster.until(() => new Set(cluster.nodes.map(({ map }) => map.replica.digest())).size === 1)
    expect(cluster.problems).toEqual([])
  }

  test('a leader is replaced after 5 s, does not win again, and recovers with its disk', async () => {
    const { cluster, leader, followers } = await started()
    const release = hang(leader)
    await cluster.settled(put(leader, 'through the followers'))
    await cluster.run(4_800)
    expect(cluster.leader).toBe(leader)
    await cluster.until(() => followers.includes(cluster.leader), 2_000)
    const successor = cluster.leader
    // More entries than the log keeps, so that the former leader needs a snapshot.
    for (let count = 0; count < 130; count++) await cluster.settled(put(successor, `${count}`))
    await expect(cluster.settled(put(leader, 'refused'))).rejects.toMatchObject({ outcome: 'not-executed' })
    successor.kill(false)
    successor.start()
    await cluster.until(() => cluster.leader !== undefined)
    expect(followers).toContain(cluster.leader)
    release()
    await expectRecovery(cluster, leader)
  })

  test('a follower leaves its leader and is no transfer target until its disk recovers', async () => {
    const { cluster, leader, followers } = await started()
    const [hung, healthy] = followers
    const release = hang(hung)
    await cluster.settled(put(leader, 'second'))
    await cluster.until(() => statusOf(hung).leader === undefined, 6_500)
    await expect(cluster.settled(leader.map.replica.transfer(hung.member.id))).rejects.toThrow(
      `the disk of ${hung.member.id} hangs`,
    )
    await cluster.settled(leader.map.replica.resign())
    expect(cluster.leader).toBe(healthy)
    release()
    await expectRecovery(cluster, hung)
  })

  test.each([
    ['is down', (node) => node.kill(false)],
    ['hangs too', hang],
  ])('a leader keeps serving reads if a follower %s', async (_, fault) => {
    const { cluster, leader, followers } = await started()
    const { epoch } = statusOf(leader)
    hang(leader)
    fault(followers[0])
    put(leader, 'never committed').catch(() => undefined)
    await cluster.run(7_000)
    expect(statusOf(leader)).toMatchObject({ role: 'leader', epoch })
    const { entry } = await cluster.settled(leader.map.get('key', 'linearizable'))
    expect(entry.value).toEqual(encoded('first'))
  })
})
