import { describe, expect, test } from 'vitest'
import { isFenbuError } from '../../../src/platform/base/index.ts'
import type { MapResult } from '../../../src/protocols/data-sets/index.ts'
import { restoredLog } from '../../../src/server/backup/restoration.ts'
import { restoreGroup } from '../../../src/server/cluster/index.ts'
import { decodeGroupFrame, encodeGroupFrame } from '../../../src/server/cluster/peers/group/group-frames.ts'
import { openMapGroup } from '../../../src/server/data-sets/index.ts'
import { MapNode } from './simulation/map-node.ts'
import { VirtualCluster } from './simulation/virtual-cluster.ts'

function put(node: MapNode, key: string, text: string): Promise<MapResult> {
  return new Promise((resolve, reject) => {
    const value = new TextEncoder().encode(text)
    node.map!.change(
      { type: 'put', ifVersion: 0, expected: 0, key, value },
      { changed: resolve, failed: reject },
    )
  })
}

const PROTOCOLS = ['raft', 'zab', 'paxos'] as const

const started = (names: readonly string[], snapshotAfterEntries?: number, seed?: string) =>
  startedOn('raft', names, snapshotAfterEntries, seed)

async function startedOn(
  consensus: (typeof PROTOCOLS)[number],
  names: readonly string[],
  snapshotAfterEntries?: number,
  seed = names.join(),
): Promise<VirtualCluster<MapNode>> {
  const cluster = new VirtualCluster(MapNode, seed, names, snapshotAfterEntries, consensus)
  for (const node of cluster.nodes) node.start()
  await cluster.until(() => cluster.isWell)
  return cluster
}

/** Asks until there is an answer, as clients do. */
async function textOf(
  cluster: VirtualCluster<MapNode>,
  node: MapNode,
  key: string,
): Promise<string | undefined> {
  for (;;) {
    const found = await cluster.settled(node.map!.get(key, 'linearizable').catch(() => 'none' as const))
    if (found !== 'none') return found.entry && new TextDecoder().decode(found.entry.value)
    await cluster.run(20)
  }
}

const follower = (cluster: VirtualCluster<MapNode>): MapNode =>
  cluster.nodes.find((node) => node !== cluster.leader)!

describe.each(PROTOCOLS)('a cluster of three on %s', (consensus) => {
  test('takes a value at any server, and reads it at all', async () => {
    const cluster = await startedOn(consensus, ['a', 'b', 'c'])
    for (const [i, node] of cluster.nodes.entries())
      expect(await cluster.settled(put(node, 'key', `from ${i}`))).toEqual({ done: true, version: i + 1 })
    for (const node of cluster.nodes) expect(await textOf(cluster, node, 'key')).toBe('from 2')
    expect(cluster.problems).toEqual([])
  })

  test('reads at a follower nothing older than what the reader saw elsewhere, without asking the leader', async () => {
    const cluster = await startedOn(consensus, ['a', 'b', 'c'])
    const reader = follower(cluster)
    cluster.cut(cluster.leader!, reader)
    await cluster.settled(put(cluster.leader!, 'key', 'new'))
    const seen = cluster.leader!.map!.appliedIndex
    const reading = reader.map!.get('key', 'sequential', seen)
    expect(
      (await cluster.settled(reader.map!.get('key', 'local'))).entry,
      'it has not heard of it',
    ).toBeUndefined()
    cluster.heal()
    expect((await cluster.settled(reading)).entry?.version).toBe(1)
  })

  test('rejects a read after a while if the client has seen a later index, so that it tries another server', async () => {
    const cluster = await startedOn(consensus, ['a', 'b', 'c'])
    const reader = follower(cluster)
    cluster.isolate(reader)
    await cluster.settled(put(cluster.leader!, 'key', 'new'))
    const reading = reader.map!.get('key', 'sequential', cluster.leader!.map!.appliedIndex)
    await expect(cluster.settled(reading, 2_000)).rejects.toMatchObject({
      code: 'KV_UNAVAILABLE',
      outcome: 'not-executed',
    })
  })

  test('transfers the leadership before its leader stops, so that no election timeout is needed', async () => {
    const cluster = await startedOn(consensus, ['a', 'b', 'c'])
    const leader = cluster.leader!
    const before = cluster.time.nowMs
    await cluster.settled(leader.map!.replica.resign())
    expect(cluster.leader).not.toBe(leader)
    expect(cluster.time.nowMs - before, 'less than any election time-out').toBeLessThan(400)
    expect(await cluster.settled(put(leader, 'key', 'later'))).toMatchObject({ done: true })
  })

  test('has a new leader soon after the old one died, since its connections broke', async () => {
    const gapsMs: number[] = []
    for (let seed = 0; seed < 9; seed++) {
      const cluster = await startedOn(consensus, ['a', 'b', 'c'], undefined, `${seed}`)
      // A heartbeat may be on its way.
      await cluster.run(100 + 5 * seed)
      const before = cluster.time.nowMs
      cluster.leader!.kill(false)
      await cluster.until(() => cluster.leader !== undefined)
      gapsMs.push(Math.round(cluster.time.nowMs - before))
    }
    // Sometimes two candidates start at once, and the vote is split.
    expect(gapsMs.sort((a, b) => a - b)[4], `${gapsMs}`).toBeLessThan(250)
  })

  test('reports a write as not executed if its leader became unreachable, so that it can be retried', async () => {
    const cluster = await startedOn(consensus, ['a', 'b', 'c'])
    const leader = cluster.leader!
    const asked = follower(cluster)
    // The leader receives it, but its own messages are dropped.
    for (const node of cluster.nodes) if (node !== leader) cluster.cut(leader, node)
    await expect(cluster.settled(put(asked, 'key', 'lost'))).rejects.toMatchObject({
      outcome: 'not-executed',
    })
    cluster.heal()
    await cluster.until(() => cluster.isWell)
    expect(await textOf(cluster, asked, 'key')).toBeUndefined()
  })

  test('reports the true outcome of a write whose leader died: executed or not executed', async () => {
    const outcomes = new Set<unknown>()
    for (let delayMs = 0; delayMs < 14; delayMs += 2) {
      const cluster = await startedOn(consensus, ['a', 'b', 'c'])
      const asked = follower(cluster)
      const changing = put(asked, 'key', 'once').then(
        () => 'executed',
        (error: unknown) => (isFenbuError(error) ? error.outcome : error),
      )
      await cluster.run(delayMs)
      cluster.leader!.kill(true)
      const outcome = await cluster.settled(changing)
      outcomes.add(outcome)
      expect(await textOf(cluster, asked, 'key'), `${delayMs}`).toBe(
        outcome === 'executed' ? 'once' : undefined,
      )
    }
    expect([...outcomes].sort()).toEqual(['executed', 'not-executed'])
  })

  test('rejects writes without a majority, and still serves local reads', async () => {
    const cluster = await startedOn(consensus, ['a', 'b', 'c'])
    await cluster.settled(put(cluster.leader!, 'key', 'old'))
    await cluster.run(200)
    const last = follower(cluster)
    for (const node of cluster.nodes) if (node !== last) node.kill(false)
    await cluster.run(3_000)
    await expect(cluster.settled(put(last, 'key', 'new'))).rejects.toMatchObject({ outcome: 'not-executed' })
    await expect(cluster.settled(last.map!.get('key', 'linearizable'))).rejects.toMatchObject({
      code: 'KV_UNAVAILABLE',
    })
    expect((await last.map!.get('key', 'local')).entry).toBeDefined()
  })
})

describe.each(PROTOCOLS)('a server that was away, on %s', (consensus) => {
  test('catches up from a snapshot if the log is compacted, although connections keep breaking', async () => {
    const cluster = await startedOn(consensus, ['a', 'b', 'c'], 20)
    const late = follower(cluster)
    late.kill(true)
    await cluster.until(() => cluster.leader !== undefined)
    for (let i = 0; i < 90; i++) await cluster.settled(put(cluster.leader!, `key ${i}`, 'x'.repeat(500)))
    late.start()
    for (let i = 0; i < 5; i++) {
      await cluster.run(150)
      cluster.breakConnections()
    }
    await cluster.until(() => late.map?.appliedIndex === cluster.leader?.map?.appliedIndex)
    expect(late.snapshotsInstalled).toBeGreaterThan(0)
    expect(late.map!.replica.digest()).toBe(cluster.leader!.map!.replica.digest())
    expect(cluster.problems).toEqual([])
  })

  test('may have a full disk: the others go on, and it follows again once there is space', async () => {
    const cluster = await startedOn(consensus, ['a', 'b', 'c'], 20)
    const full = follower(cluster)
    full.disk.place('ballast', new Uint8Array(full.disk.freeBytes))
    const leader = cluster.leader!
    for (let i = 0; i < 60; i++) await cluster.settled(put(leader, `${i % 7}`, 'x'.repeat(3_000)))
    expect(full.map!.replica.failure).toBeUndefined()
    full.disk.place('ballast', new Uint8Array(0))
    await cluster.settled(put(full, 'key', 'again'))
    expect(full.map!.replica.digest()).toBe(leader.map!.replica.digest())
    expect(cluster.problems).toEqual([])
  })

  test('is ordered to stop if its disk has lost writes', async () => {
    const cluster = await startedOn(consensus, ['a', 'b', 'c'])
    const node = follower(cluster)
    node.kill(false)
    const old = node.copyOfDisk()
    node.start()
    await cluster.until(() => cluster.isWell)
    for (let i = 0; i < 5; i++) await cluster.settled(put(cluster.leader!, 'key', `${i}`))
    await cluster.run(500)
    node.kill(false)
    node.putBack(old)
    node.start()
    await cluster.until(() => cluster.problems.length > 0)
    expect(cluster.problems[0]).toMatchObject({ code: 'CLUSTER_DATA_OLDER' })
  })
})

describe('a map that is restored from a backup', () => {
  test('repeats no version, serves clients that have seen lost writes, and admits a new member', async () => {
    const cluster = await started(['a', 'b', 'c'])
    const saved = cluster.leader!
    const kept = await cluster.settled(put(saved, 'key', 'kept'))
    await cluster.run(500)
    const backup = saved.copyOfDisk()

    // Twice the same copy, at a time when the numbers are nearly as large as they get.
    for (const minute of [0, 1]) {
      for (let i = 0; i < 5; i++) await cluster.settled(put(saved, 'key', 'lost'))
      const lost = await cluster.settled(saved.map!.get('key', 'local'))
      for (const node of cluster.nodes.splice(0, 3, saved)) node.kill(true)
      saved.putBack(backup)
      const beginning = restoredLog(saved.member, Date.UTC(2092, 0, 1, 0, minute))
      await cluster.settled(
        saved.withLog(async (world, wal) =>
          restoreGroup({ ...(await openMapGroup(world)), wal, ...beginning }),
        ),
      )
      saved.start()
      await cluster.until(() => cluster.isWell)
      const { entry } = await cluster.settled(saved.map!.get('key', 'sequential', lost.applied))
      expect(entry?.version).toBe(kept.version)
      expect((await cluster.settled(put(saved, 'key', 'new'))).version).toBeGreaterThan(lost.entry!.version)
    }

    const newcomer = cluster.newcomer('restored', 'd')
    newcomer.start()
    await cluster.settled(saved.map!.replica.changeMembers([saved.member, newcomer.member], []))
    // Past the next snapshot, and through a restart.
    for (let i = 0; i <= 70; i++) await cluster.settled(put(newcomer, 'key', `${i}`))
    for (const node of cluster.nodes) node.kill(true)
    for (const node of cluster.nodes) node.start()
    await cluster.until(() => cluster.isWell)
    expect([await textOf(cluster, newcomer, 'key'), cluster.problems]).toEqual(['70', []])
  })
})

test('a restore of Multi-Paxos keeps a value that was acknowledged but is only in the journal', async () => {
  const cluster = await startedOn('paxos', ['a', 'b', 'c'])
  const saved = cluster.leader!
  await cluster.settled(put(saved, 'key', 'kept'))
  const { commitIndex } = saved.map!.status()
  for (const node of cluster.nodes) node.kill(true)
  await cluster.settled(
    saved.withLog(async (world, wal) => {
      const group = await openMapGroup(world)
      expect(wal.stream(group.stream).lastIndex).toBeLessThan(commitIndex)
      await restoreGroup({ ...group, wal, ...restoredLog(undefined, Date.UTC(2030, 0, 1), 'paxos') })
    }),
  )

  const restored = new VirtualCluster(MapNode, 'restored', ['d', 'e', 'f'], 60, 'paxos')
  for (const node of restored.nodes) {
    node.putBack(saved.copyOfDisk())
    node.start()
  }
  await restored.until(() => restored.isWell)
  expect([await textOf(restored, follower(restored), 'key'), restored.problems]).toEqual(['kept', []])
})

describe('the members', () => {
  test('change one after the other while the cluster serves, until none of the first is left', async () => {
    const cluster = await started(['a', 'b', 'c'])
    await cluster.settled(put(cluster.leader!, 'key', 'kept'))
    for (const [i, name] of ['d', 'e', 'f'].entries()) {
      const newcomer = cluster.newcomer('members', name)
      newcomer.start()
      const asked = follower(cluster)
      const voters = [...asked.map!.status().members.voters, newcomer.member]
      await cluster.settled(asked.map!.replica.changeMembers(voters, []))
      const leaving = cluster.nodes[0]!
      const staying = voters.filter(({ id }) => id !== leaving.member.id)
      await cluster.settled(newcomer.map!.replica.changeMembers(staying, []))
      leaving.kill(false)
      cluster.nodes.shift()
      await cluster.until(() => cluster.isWell)
      expect(await textOf(cluster, newcomer, 'key'), `after ${i + 1}`).toBe('kept')
    }
    expect(
      cluster
        .leader!.map!.status()
        .members.voters.map(({ id }) => id)
        .sort(),
    ).toEqual(['d', 'e', 'f'])
    expect(cluster.problems).toEqual([])
  })
})

test('a transfer to the current leader succeeds, since that server may not lead its other groups', async () => {
  const cluster = await started(['a', 'b', 'c'])
  const leader = cluster.leader!
  for (const node of cluster.nodes) await cluster.settled(node.map!.replica.transfer(leader.member.id))
  expect(cluster.leader).toBe(leader)
})

test('an entry that the map cannot read is counted by every server, and stops none', async () => {
  const cluster = await started(['a', 'b', 'c'])
  await cluster.settled(cluster.leader!.map!.replica.propose(Uint8Array.of(0, 0, 0, 1, 99)))
  for (const node of cluster.nodes) {
    await cluster.settled(put(node, 'key', 'later'))
    expect(node.map!.replica.ignored.get('an entry that this version cannot read')).toBe(1)
  }
})

test('a node that knows the secret and is no member can neither propose nor send a snapshot', async () => {
  const cluster = await started(['a', 'b', 'c'])
  const { member, map } = cluster.leader!
  const { epoch, lastIndex } = map!.status()
  const outsider = cluster.newcomer('outsider', 'x')
  outsider.start()
  await cluster.until(() => outsider.map !== undefined)
  await cluster.settled(outsider.map!.close())
  const way = outsider.peers!.group('kv hosts', { message: () => undefined, request: () => undefined })
  way.members([member])
  await cluster.until(() => outsider.peers!.status()[0]!.connected)
  for (const frame of [
    { type: 'propose', epoch, data: Uint8Array.of(1) },
    { type: 'part', offset: 0, bytes: Uint8Array.of(1) },
  ] as const) {
    const answer = await cluster.settled(
      new Promise<Uint8Array | undefined>((resolve) =>
        way.request(member.id, encodeGroupFrame(frame), resolve),
      ),
    )
    expect(decodeGroupFrame(answer!)).toMatchObject({ reason: expect.stringContaining('x is not a member') })
  }
  expect([map!.replica.ignored.get('request from a non-member'), map!.status().lastIndex]).toEqual([
    2,
    lastIndex,
  ])
})

test('a server that was away follows a leader that joined meanwhile, and takes its snapshot', async () => {
  const cluster = await started(['a', 'b', 'c'], 20)
  await cluster.settled(put(cluster.leader!, 'key', 'first'))
  const away = follower(cluster)
  away.kill(false)
  const newcomer = cluster.newcomer('away', 'd')
  newcomer.start()
  const { replica } = cluster.leader!.map!
  await cluster.settled(
    replica.changeMembers(
      cluster.nodes.map(({ member }) => member),
      [],
    ),
  )
  await cluster.settled(replica.transfer(newcomer.member.id))
  for (let i = 0; i < 150; i++) await cluster.settled(put(newcomer, 'key', `${i}`))
  away.start()
  await cluster.until(() => away.map?.appliedIndex === newcomer.map!.appliedIndex, 3_000)
  expect([away.snapshotsInstalled, cluster.leader!.member.id, cluster.problems]).toEqual([1, 'd', []])
})

test('a leader whose snapshot has decayed stops with file and offset, instead of sending it for ever', async () => {
  const cluster = await started(['a', 'b', 'c'], 20)
  const [leader, late] = [cluster.leader!, follower(cluster)]
  late.kill(false)
  for (let i = 0; i < 90; i++) await cluster.settled(put(leader, `key ${i}`, 'x'))
  // Until it has given up offering an earlier snapshot, which is sound.
  await cluster.run(11_000)
  const file = `kv/snapshots/${leader.disk.list('kv/snapshots').at(-1)}`
  leader.disk.flipBit(file, 100)
  late.start()
  await cluster.until(() => cluster.problems.length > 0, 5_000)
  expect(leader.map!.replica.failure?.message).toContain(`${file}: damaged at byte`)
})
