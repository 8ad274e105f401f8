import { readdirSync } from 'node:fs'
import { expect, test } from 'vitest'
import { OlderCopyMarker } from '../../../src/server/directory/older-copy-marker.ts'
import { MapNode } from './simulation/map-node.ts'
import { VirtualCluster } from './simulation/virtual-cluster.ts'
import type { PartSetup } from './simulation/virtual-node.ts'

/** Uses the marker as a server does. */
class MarkingNode extends MapNode {
  marker: OlderCopyMarker | undefined
  #storing: Promise<void> | undefined

  protected override async openPart(setup: PartSetup) {
    const marker = new OlderCopyMarker(setup.world.files, this.member.id)
    this.marker = undefined
    this.#storing = undefined
    await marker.check('data')
    this.marker = marker
    return super.openPart(setup)
  }

  protected override failed(error: unknown): void {
    this.#storing ??= Promise.resolve(this.marker?.store()).then(() => super.failed(error))
  }
}

async function started(names: readonly string[], seed = 'admission') {
  const cluster = new VirtualCluster(MarkingNode, seed, names)
  for (const node of cluster.nodes) node.start()
  await cluster.until(() => cluster.isWell)
  return cluster
}

function put(node: MapNode, key: string): Promise<unknown> {
  const change = { type: 'put', ifVersion: 0, expected: 0, key, value: new Uint8Array(1) } as const
  return new Promise((changed, failed) => node.map!.change(change, { changed, failed }))
}

test('a member on an older copy stays refused after power cuts, and after its peers have restarted', async () => {
  const cluster = await started(['a', 'b', 'c'])
  const [older, peer] = cluster.nodes.filter((node) => node !== cluster.leader) as [MarkingNode, MarkingNode]
  const leader = cluster.leader!
  older.kill(false)
  const copy = older.copyOfDisk()
  older.start()
  await cluster.until(() => cluster.isWell)
  for (let i = 0; i < 5; i++) await cluster.settled(put(leader, `${i}`))
  await cluster.run(500)
  older.kill(false)
  older.putBack(copy)
  for (let start = 0; start < 12; start++) {
    if (start === 10)
      for (const node of [leader, peer]) {
        node.kill(false)
        node.start()
      }
    older.start()
    await cluster.until(() => cluster.problems.length > start, 2_000)
    expect(cluster.problems[start]).toMatchObject({ code: 'CLUSTER_DATA_OLDER' })
    older.kill(true)
  }
})

test('the marker of an older copy survives a power cut right after it is stored', async () => {
  // A power cut keeps a name that was not synced in about half of the seeds.
  for (let seed = 0; seed < 16; seed++) {
    const cluster = await started(['a'], `marker ${seed}`)
    const node = cluster.nodes[0]!
    await cluster.settled(node.marker!.store())
    node.kill(true)
    expect(node.disk.list('.')).toContain(`older-copy-${node.member.id}`)
  }
})

test('a stored marker of version 1 refuses its node, and not the node that a restore creates', async () => {
  const files = { list: async () => readdirSync('test/server/fixtures/older-copy-1') } as never
  await expect(new OlderCopyMarker(files, '0123456789abcdef').check('data')).rejects.toMatchObject({
    code: 'CLUSTER_DATA_OLDER',
    message: expect.stringContaining('older-copy-0123456789abcdef'),
  })
  await expect(new OlderCopyMarker(files, 'fedcba9876543210').check('data')).resolves.toBeUndefined()
})

test.each([
  ['saw its removal', false],
  ['has restarted since its removal', true],
])('a member that is added again leads a peer that %s and missed the addition', async (_, restarts) => {
  const cluster = await started(['a', 'b', 'c', 'd'])
  const leader = cluster.leader!
  const [readded, behind, other] = cluster.nodes.filter((node) => node !== leader) as MarkingNode[]
  const staying = [leader.member, behind!.member, other!.member]
  await cluster.settled(put(leader, 'before'))
  readded!.kill(false)
  await cluster.settled(leader.map!.replica.changeMembers(staying, []))
  if (restarts) {
    // After a snapshot, the log of the peer has no configuration with the removed member.
    for (let i = 0; i < 70; i++) await cluster.settled(put(leader, 'key'))
    behind!.kill(false)
    behind!.start()
  }
  readded!.start()
  const isRefused = () => readded!.peers?.removedBy().includes(behind!.member.id) === true
  await cluster.until(isRefused)
  // The refusal is steady while the peer can confirm it.
  for (let i = 0; i < 20; i++) {
    await cluster.run(100)
    expect(isRefused()).toBe(true)
  }

  cluster.isolate(behind!)
  await cluster.settled(leader.map!.replica.changeMembers([...staying, readded!.member], []))
  await cluster.settled(leader.map!.replica.transfer(readded!.member.id))
  await cluster.run(1_000)
  const refusals = behind!.peers!.refused.get('CLUSTER_NODE_REMOVED')
  cluster.heal()
  await cluster.until(() => cluster.isWell)
  await cluster.until(() => behind!.peers!.status().every(({ connected }) => connected))
  expect(cluster.leader).toBe(readded)
  expect(await cluster.settled(put(behind!, 'after'))).toMatchObject({ done: true })
  expect(behind!.peers!.refused.get('CLUSTER_NODE_REMOVED')).toBe(refusals)
  expect(cluster.problems).toEqual([])
})
