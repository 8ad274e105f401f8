import { describe, expect, test } from 'vitest'
import { CREATE_FLAGS, ERROR_CODE, EVENT_TYPE } from '../../../src/protocols/zookeeper/index.ts'
import { restoredLog } from '../../../src/server/backup/restoration.ts'
import { restoreGroup } from '../../../src/server/cluster/index.ts'
import { openCoordinationGroup } from '../../../src/server/coordination/index.ts'
import { VirtualCluster } from '../cluster/simulation/virtual-cluster.ts'
import { TreeClient, type TreeCluster, TreeSession } from './simulation/tree-client.ts'
import { TreeNode } from './simulation/tree-node.ts'

/** The protocol violations that any client of the test has seen. */
let faults: string[]

async function started(seed = 'tree', snapshotAfterEntries = 100_000): Promise<TreeCluster> {
  faults = []
  const cluster = new VirtualCluster(TreeNode, seed, ['a', 'b', 'c'], snapshotAfterEntries)
  for (const node of cluster.nodes) node.start()
  await cluster.until(() => cluster.isWell && cluster.nodes.every(isServing))
  return cluster
}

const isServing = ({ part }: TreeNode): boolean => /follower|leader/.test(part?.status().mode ?? '')

const followers = (cluster: TreeCluster): TreeNode[] =>
  cluster.nodes.filter((node) => node !== cluster.leader)

async function joined(cluster: TreeCluster, node: TreeNode, session?: TreeSession): Promise<TreeClient> {
  const client = await cluster.settled(TreeClient.join(cluster, node, faults, session))
  expect(client, `${node.member.id} lets the client in`).toBeDefined()
  return client!
}

/** One client at each server. */
async function joinedAll(cluster: TreeCluster): Promise<TreeClient[]> {
  const clients: TreeClient[] = []
  for (const node of cluster.nodes) clients.push(await joined(cluster, node))
  return clients
}

/** The client pings every second, and sends nothing else. */
async function pinging(cluster: TreeCluster, client: TreeClient, forMs: number): Promise<void> {
  for (let ms = 0; ms < forMs; ms += 1_000) {
    client.ping()
    await cluster.run(1_000)
  }
}

describe('a tree on three servers', () => {
  test('is written at any of them, and read at all, each behind its own writes', async () => {
    const cluster = await started()
    const clients = await joinedAll(cluster)
    await cluster.settled(clients[0]!.create('/a'))
    for (const [i, client] of clients.entries()) {
      const writing = client.set('/a', `${i}`)
      const reading = client.get('/a')
      expect(await cluster.settled(writing)).toBe(i + 1)
      expect((await cluster.settled(reading)).text).toBe(`${i}`)
      for (const other of clients) {
        const synced = other.sync()
        const read = other.get('/a')
        await cluster.settled(synced)
        expect((await cluster.settled(read)).text).toBe(`${i}`)
      }
    }
    expect(clients.map(({ events }) => events.length)).toEqual([2, 2, 2])
    expect(faults).toEqual([])
  })

  test('notifies the watchers on every server of a change', async () => {
    const cluster = await started()
    const clients = await joinedAll(cluster)
    await cluster.settled(clients[0]!.create('/a'))
    for (const client of clients) {
      await cluster.settled(client.sync())
      await cluster.settled(client.get('/a'))
    }
    await cluster.settled(clients[1]!.set('/a', 'new'))
    await cluster.until(() => clients.every(({ events }) => events.length > 0))
    expect(clients.map(({ events }) => events)).toEqual(Array(3).fill([`${EVENT_TYPE.DATA_CHANGED} /a`]))
  })

  test('deletes emptied containers and expired TTL nodes, also after a restart, and no others', async () => {
    const cluster = await started('reaping', 5)
    const maker = await joined(cluster, cluster.leader!)
    await cluster.settled(
      Promise.all([
        maker.create('/a'),
        ...['emptied', 'full', 'unused'].map((name) => maker.createContainer(`/a/${name}`)),
        ...['over', 'parent', 'written'].map((name) => maker.createTtl(`/a/${name}`, 45_000)),
        maker.create('/a/emptied/child', CREATE_FLAGS.EPHEMERAL),
        maker.create('/a/full/child'),
        maker.create('/a/parent/child'),
      ]),
    )
    // Enough entries for a snapshot that has them all.
    for (let i = 0; i < 20; i++) await cluster.settled(maker.set('/a', `${i}`))
    await cluster.run(1_000)
    for (const node of cluster.nodes) node.kill(true)
    for (const node of cluster.nodes) node.start()
    await cluster.until(() => cluster.isWell && cluster.nodes.every(isServing))

    // The leader scans once a minute, and takes the time from the last entry.
    const client = await joined(cluster, followers(cluster)[0]!)
    await cluster.settled(client.get('/a/over'))
    await pinging(cluster, client, 50_000)
    await cluster.settled(client.set('/a/written', 'anew'))
    await pinging(cluster, client, 12_000)
    const left = await cluster.settled(client.children('/a'))
    expect(left.toSorted()).toEqual(['full', 'parent', 'unused', 'written'])
    expect(client.events).toEqual([`${EVENT_TYPE.DELETED} /a/over`])
    expect(faults).toEqual([])
  })

  test('has all writes that were made while the leader died, once, and their client notices a pause', async () => {
    for (let delayMs = 0; delayMs < 12; delayMs += 2) {
      const cluster = await started(`${delayMs}`)
      const client = await joined(cluster, followers(cluster)[0]!)
      await cluster.settled(client.create('/a'))
      const writes = Array.from({ length: 20 }, (_, i) => client.set('/a', `${i}`))
      await cluster.run(delayMs)
      cluster.leader!.kill(true)
      for (let i = 0; i < 60; i++) {
        writes.push(client.set('/a', 'later'))
        await cluster.run(5)
      }
      expect(await cluster.settled(Promise.all(writes))).toEqual(writes.map((_, i) => i + 1))
      expect(faults).toEqual([])
    }
  })

  test('keeps serving its clients without an error when its leader resigns', async () => {
    const cluster = await started()
    const client = await joined(cluster, followers(cluster)[0]!)
    await cluster.settled(client.create('/a'))
    const former = cluster.leader!
    const resigning = former.part!.replica.resign()
    const writes: Promise<number>[] = []
    for (let i = 0; i < 20; i++) {
      writes.push(client.set('/a', `${i}`))
      await cluster.run(1)
    }
    await cluster.settled(resigning)
    expect(await cluster.settled(Promise.all(writes))).toEqual(writes.map((_, i) => i + 1))
    expect(cluster.leader).not.toBe(former)
    expect(faults).toEqual([])
  })
})

describe('a session', () => {
  test('moves to another server with its ephemeral nodes, and its former connection is closed', async () => {
    const cluster = await started()
    const [here, there] = followers(cluster) as [TreeNode, TreeNode]
    const before = await joined(cluster, here)
    const { session } = before
    await cluster.settled(before.create('/mine', CREATE_FLAGS.EPHEMERAL))
    const after = await joined(cluster, there, session)
    await cluster.until(() => !before.isOpen)
    expect(await cluster.settled(after.ephemerals())).toEqual(['/mine'])
    expect(faults).toEqual([])
  })

  test('lives as long as its client pings a server that does not lead, and ends everywhere when it is silent', async () => {
    const cluster = await started()
    const client = await joined(cluster, followers(cluster)[0]!)
    const others = await joinedAll(cluster)
    await cluster.settled(client.create('/mine', CREATE_FLAGS.EPHEMERAL))
    const all = [client, ...others]
    for (let ms = 0; ms < 15_000; ms += 1_000) {
      for (const each of all) each.ping()
      await cluster.run(1_000)
    }
    expect(client.isOpen).toBe(true)
    for (let ms = 0; ms < 6_000; ms += 1_000) {
      for (const each of others) each.ping()
      await cluster.run(1_000)
    }
    expect(client.isOpen).toBe(false)
    for (const other of others) expect(await cluster.settled(other.exists('/mine'))).toBe(false)
    expect(faults).toEqual([])
  })

  test('gets a full timeout from a new leader, which has had no report of it yet', async () => {
    const cluster = await started()
    const client = await joined(cluster, cluster.leader!)
    const { session } = client
    await pinging(cluster, client, 5_000)
    cluster.leader!.kill(true)
    await cluster.until(() => cluster.leader !== undefined)
    await cluster.run(session.leaseEndsMs - cluster.time.nowMs - 100)
    await joined(cluster, cluster.leader!, session)
    expect(faults).toEqual([])
  })

  test.each(['follows', 'leads'])(
    'does not end while its server, which %s, is cut off and may still answer its client',
    async (role) => {
      const cluster = await started()
      const [follower, other] = followers(cluster) as [TreeNode, TreeNode]
      const cutOff = role === 'leads' ? cluster.leader! : follower
      const client = await joined(cluster, cutOff)
      const { session } = client
      cluster.isolate(cutOff)
      while (client.isOpen) {
        client.ping()
        await cluster.run(100)
      }
      expect(session.leaseEndsMs - cluster.time.nowMs, 'it was answered lately').toBeGreaterThan(3_000)
      await cluster.run(session.leaseEndsMs - cluster.time.nowMs - 100)
      await joined(cluster, other, session)
      expect(faults).toEqual([])
    },
  )
})

test('a server that crashes repeatedly does not keep the sessions of dead clients alive', async () => {
  const cluster = await started()
  const [unsteady, steady] = followers(cluster) as [TreeNode, TreeNode]
  const observer = await joined(cluster, steady)
  const dying = await joined(cluster, cluster.leader!)
  await cluster.settled(dying.create('/orphan', CREATE_FLAGS.EPHEMERAL))
  dying.hangUp()
  for (let i = 0; i < 4; i++) {
    unsteady.kill(false)
    await pinging(cluster, observer, 1_000)
    unsteady.start()
    await pinging(cluster, observer, 3_000)
  }
  expect(await cluster.settled(observer.exists('/orphan'))).toBe(false)
  expect(faults).toEqual([])
})

test('a server that was away for many snapshots is back soon, though clients go on writing', async () => {
  const cluster = await started('busy', 20)
  const [away, steady] = followers(cluster) as [TreeNode, TreeNode]
  const writer = await joined(cluster, steady)
  await cluster.settled(writer.create('/a'))
  let isFinished = false
  const writing = (async () => {
    while (!isFinished) await writer.set('/a', 'x'.repeat(500))
  })()
  await cluster.run(500)
  away.kill(false)
  await cluster.run(3_000)
  away.start()
  await cluster.until(() => isServing(away), 3_000)
  isFinished = true
  await cluster.settled(writing)
  expect(faults).toEqual([])
})

describe('a server that is cut off', () => {
  test('disconnects its clients, and accepts them again after the partition has healed', async () => {
    const cluster = await started()
    const cutOff = cluster.leader!
    const client = await joined(cluster, cutOff)
    cluster.isolate(cutOff)
    const sinceMs = cluster.time.nowMs
    await cluster.until(() => !client.isOpen)
    expect(cluster.time.nowMs - sinceMs).toBeLessThan(3_500)
    expect(await cluster.settled(TreeClient.join(cluster, cutOff, faults))).toBeUndefined()
    expect(cutOff.part!.status().mode).toBe('read-only')
    cluster.heal()
    await cluster.until(() => isServing(cutOff))
    await joined(cluster, cutOff, client.session)
    expect(faults).toEqual([])
  })

  test('serves reads to read-only clients until the partition has healed', async () => {
    const cluster = await started()
    const cutOff = followers(cluster)[0]!
    const client = await joined(cluster, cutOff)
    await cluster.settled(client.create('/a'))
    cluster.isolate(cutOff)
    await cluster.until(() => !client.isOpen)
    await cluster.run(5_000)
    for (const session of [client.session, new TreeSession()]) {
      const reading = TreeClient.join(cluster, cutOff, faults, session, { readOnly: true })
      const reader = (await cluster.settled(reading))!
      expect(await cluster.settled(reader.exists('/a'))).toBe(true)
      await expect(cluster.settled(reader.set('/a', 'no'))).rejects.toMatchObject({
        code: ERROR_CODE.NOT_READ_ONLY,
      })
      reader.hangUp()
    }
    const last = (await cluster.settled(
      TreeClient.join(cluster, cutOff, faults, undefined, { readOnly: true }),
    ))!
    cluster.heal()
    await cluster.until(() => !last.isOpen)
  })

  test('admits no read-only client right after its start, while it still connects to its peers', async () => {
    const cluster = await started()
    const again = followers(cluster)[0]!
    again.kill(false)
    cluster.isolate(again)
    again.start()
    await cluster.until(() => again.part !== undefined)
    const enter = () =>
      cluster.settled(TreeClient.join(cluster, again, faults, undefined, { readOnly: true }))
    expect(await enter()).toBeUndefined()
    await cluster.run(5_000)
    expect(await enter()).toBeDefined()
  })

  test('closes the connections that watch, if it missed so much that it needs a snapshot', async () => {
    const cluster = await started('snapshot', 20)
    const cutOff = followers(cluster)[0]!
    const writer = await joined(cluster, cluster.leader!)
    const watcher = await joined(cluster, cutOff)
    await cluster.settled(writer.create('/a'))
    await cluster.settled(watcher.sync())
    await cluster.settled(watcher.get('/a'))
    cluster.isolate(cutOff)
    for (let i = 0; i < 90; i++) await cluster.settled(writer.set('/a', 'x'.repeat(500)))
    // Until the others have given up the connections, and what was on its way.
    await cluster.run(1_000)
    cluster.heal()
    for (let i = 0; i < 500 && watcher.isOpen && faults.length === 0; i++) {
      const reading = watcher.get('/a').catch(() => undefined)
      await cluster.settled(reading)
      await cluster.run(10)
    }
    expect(faults).toEqual([])
    expect(watcher.isOpen).toBe(false)
    expect(cutOff.part!.status().mode, 'it closed them for the snapshot').toBe('follower')
    const again = await joined(cluster, cutOff, watcher.session)
    expect((await cluster.settled(again.get('/a'))).stat.version).toBe(90)
  })
})

describe('a tree that is restored from a backup', () => {
  async function restore(
    cluster: TreeCluster,
    node: TreeNode,
    backup: ReturnType<TreeNode['copyOfDisk']>,
    wallMs: number,
  ): Promise<void> {
    node.putBack(backup)
    const restoring = node.withLog(async (world, wal) => {
      const group = await openCoordinationGroup(world, 'coordination')
      await restoreGroup({ ...group, wal, ...restoredLog(node.member, wallMs) })
    })
    await cluster.settled(restoring)
    node.start()
    await cluster.until(() => cluster.isWell && isServing(node))
  }

  test('expires a session that was opened after the backup, and fires its watches', async () => {
    const cluster = await started()
    const saved = cluster.leader!
    const backup = saved.copyOfDisk()
    const late = await joined(cluster, saved)
    await cluster.settled(late.create('/lost'))
    for (const node of cluster.nodes.splice(0, 3, saved)) node.kill(true)
    await cluster.run(late.session.timeoutMs)
    await restore(cluster, saved, backup, Date.UTC(2030, 0))
    await cluster.settled(TreeClient.join(cluster, saved, faults, late.session))
    expect(late.session.id).toBe(0n)

    const { lastZxid } = late.session
    const back = await joined(cluster, saved)
    await cluster.settled(back.watchAgain('/', lastZxid))
    expect(back.events).toHaveLength(2)
    // Once: now it has seen the restored tree.
    await cluster.settled(back.watchAgain('/', back.session.lastZxid))
    expect([back.events.length, faults]).toEqual([2, []])
  })

  test.each([3, 100_000])(
    'gives no fencing token again, with a snapshot every %i entries',
    async (entries) => {
      const cluster = await started('restored', entries)
      const tokens: bigint[] = []
      // As a lock does it: the token is the transaction that made its node.
      const lock = async (name: string): Promise<TreeClient> => {
        await cluster.until(() => cluster.isWell && cluster.nodes.every(isServing))
        const client = await joined(cluster, cluster.leader!)
        await cluster.settled(client.create(name, CREATE_FLAGS.EPHEMERAL))
        tokens.push((await cluster.settled(client.get(name))).stat.czxid)
        return client
      }
      const changeLeader = (): Promise<void> => cluster.settled(cluster.leader!.part!.replica.resign())

      await lock('/early')
      const holder = await lock('/before')
      await cluster.settled(holder.create('/kept'))
      const saved = cluster.leader!
      saved.kill(true)
      const backup = saved.copyOfDisk()
      saved.start()

      // Tokens of later epochs, which only their holders and the fences will remember.
      for (const name of ['/after', '/later', '/last']) {
        await lock(name)
        await changeLeader()
      }
      for (const node of cluster.nodes.splice(0)) node.kill(true)

      cluster.nodes.push(saved)
      for (const minute of [0, 1]) {
        await restore(cluster, saved, backup, Date.UTC(2030, 0, 1, 0, minute))
        const session = Object.assign(new TreeSession(), holder.session, { leaseEndsMs: 0 })
        expect(await cluster.settled(TreeClient.join(cluster, saved, faults, session))).toBeUndefined()
        expect(session.id, 'the session has expired').toBe(0n)
        const client = await lock('/restored')
        const found = ['/kept', '/before', '/last'].map((path) => client.exists(path))
        expect(await cluster.settled(Promise.all(found))).toEqual([true, false, false])
        saved.kill(true)
      }

      // The jump of the epoch is on its disk.
      saved.start()
      await lock('/restarted')
      expect(tokens).toEqual([...new Set(tokens)].sort((a, b) => Number(a - b)))
      expect([faults, cluster.problems]).toEqual([[], []])
    },
  )
})
