import { describe, expect, test } from 'vitest'
import { ByteReader, ByteWriter } from '../../../src/platform/bytes/index.ts'
import { OPEN_ACL, operations, type Stat, stat, type Zxid } from '../../../src/protocols/zookeeper/index.ts'
// Uses internals, because these limits take billions of requests to reach from outside.
import { Freeze } from '../../../src/protocols/zookeeper/tree/freeze.ts'
import { Tree } from '../../../src/protocols/zookeeper/tree/tree.ts'
import { STAT_BYTES, STAT_OFFSET } from '../../../src/protocols/zookeeper/wire/stat.ts'
import { MemoryCoordinator } from '../../server/coordination/memory-coordinator.ts'

const NO_DATA = new Uint8Array(0)
const LENGTH_BYTES = 4
const at = (epoch: number, counter: number): Zxid => ({ epoch, counter })

describe('the stat fields of a node at their limits', () => {
  test('a version skips -1, which would mean any, and goes on below', () => {
    expect(versionAfter(-2)).toBe(0)
    expect(versionAfter(2_147_483_647)).toBe(-2_147_483_648)
  })

  test('the counter of creates goes on at its minimum, and cversion with it', () => {
    const tree = treeWith({ creates: 2_147_483_647 })
    createChild(tree, at(1, 1))
    expect(tree.get('/a')!.creates).toBe(-2_147_483_648)
    expect(statIn(tree)).toMatchObject({ cversion: -1, childCount: 1 })
  })

  test('a zxid is later than another by all of its 32 bits', () => {
    const tree = treeWith()
    const node = tree.get('/a')!
    tree.setData(node, NO_DATA, { zxid: at(1, 0x8000_0000), wallMs: 0, leaseMs: 0 })
    expect(node.changedAfter(at(1, 0x7fff_ffff))).toBe(true)
    expect(node.changedAfter(at(1, 0x8000_0000))).toBe(false)
    expect(node.changedAfter(at(0, 0xffff_ffff))).toBe(true)
    createChild(tree, at(2, 0xffff_ffff))
    expect(node.childrenChangedAfter(at(2, 0xffff_fffe))).toBe(true)
    expect(node.childrenChangedAfter(at(3, 0))).toBe(false)
    expect(statIn(tree)).toMatchObject({ mzxid: 0x1_8000_0000n, pzxid: 0x2_ffff_ffffn })
  })

  test('times beyond 32 bits keep their high half', () => {
    const tree = treeWith()
    tree.setData(tree.get('/a')!, NO_DATA, { zxid: at(1, 1), wallMs: 1_700_000_000_123, leaseMs: 0 })
    expect(statIn(tree).mtimeMs).toBe(1_700_000_000_123)
  })
})

describe('the memory of a tree', () => {
  test('is freed by deleted nodes, replaced data, and transactions that commit or roll back', () => {
    const coordinator = new MemoryCoordinator()
    const client = coordinator.connect('client')
    const part = (name: 'create' | 'setData' | 'deleteNode' | 'check', request: object) => ({
      operation: operations[name],
      request,
    })
    const create = (path: string, bytes: number) =>
      part('create', { path, data: new Uint8Array(bytes), acl: OPEN_ACL, flags: 0 })
    const set = (path: string, bytes: number) =>
      part('setData', { path, data: new Uint8Array(bytes), version: -1 })
    const remove = (path: string) => part('deleteNode', { path, version: -1 })
    const churn = (round: number): void => {
      const size = [0, 200, 1_000][round % 3]!
      const steps = [
        create('/b', size),
        set('/a', size),
        set('/b', 7),
        set('/a', 100),
        remove('/a'),
        create('/a', 1),
      ]
      for (const end of [[part('check', { path: '/none', version: -1 })], [remove('/b')]])
        coordinator.request(client, round, operations.multi, [...steps, ...end])
      client.packets.length = 0
    }
    coordinator.request(client, 1, operations.multi, [create('/a', 10)])
    const before = coordinator.machine.tree.size
    for (let round = 1; round <= 30; round++) churn(round)
    const { bytes } = coordinator.machine.tree
    for (let round = 1; round <= 600; round++) churn(round)
    expect(coordinator.machine.tree.size).toBe(before)
    expect(coordinator.machine.tree.bytes).toBe(bytes)
  })
})

function versionAfter(version: number): number {
  const tree = treeWith({ version })
  tree.setData(tree.get('/a')!, NO_DATA, { zxid: at(1, 1), wallMs: 0, leaseMs: 0 })
  return tree.get('/a')!.version
}

/** A tree with the node `/a` as a snapshot may have it. */
function treeWith({ version = 0, creates = 0 } = {}): Tree {
  const tree = new Tree(new Freeze(), { get: () => undefined }, 0)
  tree.createReservedNodes()
  const image = new Uint8Array(LENGTH_BYTES + STAT_BYTES)
  new DataView(image.buffer).setInt32(LENGTH_BYTES + STAT_OFFSET.VERSION, version)
  const acl = tree.acls.resolve(OPEN_ACL, [])!
  expect(tree.load({ path: '/a', acl, creates, expiry: undefined, image })).toBe(true)
  return tree
}

function createChild(tree: Tree, zxid: Zxid): void {
  const acl = tree.acls.resolve(OPEN_ACL, [])!
  tree.create('/a/b', tree.get('/a')!, NO_DATA, acl, {}, { zxid, wallMs: 0, leaseMs: 0 })
}

function statIn(tree: Tree): Stat {
  const writer = new ByteWriter()
  tree.get('/a')!.writeStat(writer)
  return stat.read(new ByteReader(writer.view()))
}
