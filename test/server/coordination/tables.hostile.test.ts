import { expect, it, vi } from 'vitest'
import { seededHash } from '../../../src/protocols/zookeeper/hash.ts'
import { AclTable } from '../../../src/protocols/zookeeper/tree/acl-table.ts'
import { NodeTable } from '../../../src/protocols/zookeeper/tree/node-table.ts'
import { Watches } from '../../../src/protocols/zookeeper/watches.ts'
import { OPEN_ACL } from '../../../src/protocols/zookeeper/wire/acl.ts'
import { EVENT_TYPE } from '../../../src/protocols/zookeeper/wire/watch-event.ts'
import { CoordinationMachine } from '../../../src/server/coordination/core/machine.ts'

it('paths that collide in the index of one server do not collide in that of another', () => {
  const paths: string[] = []
  for (let i = 0; paths.length < 500; i++) if ((seededHash(`/${i}`, 1) & 511) === 0) paths.push(`/${i}`)
  const looks = (seed: number): number => {
    const table = new NodeTable(seed)
    for (const path of paths.slice(10)) table.add(table.make(path, 0))
    const get = vi.spyOn(table, 'get')
    for (const path of paths.slice(0, 10)) table.find(path)
    return get.mock.calls.length
  }
  expect(looks(1)).toBeGreaterThan(5_000)
  expect(looks(2)).toBeLessThan(100)
})

it('a change deep in the tree is not looked up at each of its levels', () => {
  const watches = new Watches({ fired: () => undefined })
  watches.add('recursive', '/other', { identities: [] })
  const acl = new AclTable().intern(OPEN_ACL)
  const zxid = { epoch: 1, counter: 1 }
  const get = vi.spyOn(Map.prototype, 'get')
  watches.changed({ type: EVENT_TYPE.CREATED, path: '/a'.repeat(3_000), acl, parentAcl: acl, zxid })
  const looks = get.mock.calls.length
  get.mockRestore()
  expect(looks).toBeLessThan(50)
})

it('watches that are too long to be hashed count for so much that few of them fit', () => {
  const text = '/'.padEnd(16_384, 'x')
  const watches = new Watches({ fired: () => undefined })
  watches.add('data', text, { identities: [] })
  expect(watches.bytes).toBeGreaterThan(2 ** 20)
})

it('lists that are too long to be hashed are distinguished without being read to their end', () => {
  const table = new AclTable()
  const listOf = (end: string) =>
    table.intern([{ permissions: 1, id: { scheme: 'digest', id: `${'x'.repeat(16_384)}:${end}` } }])
  const lists = ['a', 'b'].map(listOf)
  const set = vi.spyOn(Map.prototype, 'set')
  for (const list of lists) table.retain(list)
  const [one, other] = set.mock.calls.map(([key]) => String(key).slice(0, 12))
  set.mockRestore()
  expect(one).not.toBe(other)
  expect(listOf('a')).toBe(lists[0])
  for (const list of lists) table.release(list)
  expect(table.size).toBe(0)
})

it('short lists that stand for long names of their author take bounded memory', () => {
  const table = new AclTable()
  const caller = Array.from({ length: 31 }, (_, i) => ({
    scheme: 'digest',
    id: `${i}${'\x01'.repeat(240)}:x`,
  }))
  const listOf = (first: number, length: number) =>
    table.resolve(
      Array.from({ length }, (_, i) => ({ permissions: first + i, id: { scheme: 'auth', id: '' } })),
      caller,
    )
  expect(listOf(0, 32)).toBeUndefined()
  for (let first = 0; first < 120; first++) {
    const list = listOf(first, 8)
    if (list) table.retain(list)
  }
  expect(table.bytes).toBeLessThanOrEqual(128 * 2 ** 20)
  expect(listOf(0, 8), 'one that is there costs nothing').toBeDefined()
})

it('a transaction that is rolled back does not read the data of the nodes that it touched', () => {
  const { tree } = new CoordinationMachine()
  const stamp = { zxid: { epoch: 1, counter: 1 }, wallMs: 0, leaseMs: 0 }
  const node = tree.create('/a', tree.get('/')!, new Uint8Array(100), tree.acls.intern(OPEN_ACL), {}, stamp)
  const { digest } = tree
  tree.begin()
  tree.setData(node, null, stamp)
  const imageAt = vi.spyOn(NodeTable.prototype, 'imageAt')
  tree.rollback()
  const looks = imageAt.mock.calls.length
  imageAt.mockRestore()
  expect([looks, tree.digest]).toEqual([0, digest])
})

it('the identities of a caller are looked up in a long ACL, not compared with each entry', () => {
  const entryOf = (i: number) => ({ permissions: 1, id: { scheme: 'digest', id: `${i}:x` } })
  const list = new AclTable().intern(Array.from({ length: 1_000 }, (_, i) => entryOf(i)))
  let looks = 0
  const identity = {
    scheme: 'digest',
    get id() {
      looks++
      return '999:x'
    },
  }
  expect([list.permits(1, [identity]), list.permits(2, [identity])]).toEqual([true, false])
  expect(looks).toBeLessThan(10)
})

it('an address is looked up in a long list, not compared with each entry', () => {
  const entryOf = (i: number) => ({ permissions: 1, id: { scheme: 'ip', id: `10.0.${i >> 8}.${i & 255}` } })
  const list = new AclTable().intern(Array.from({ length: 1_000 }, (_, i) => entryOf(i)))
  let looks = 0
  const address = new Proxy(Uint8Array.of(10, 0, 3, 231), {
    get(bytes, key) {
      looks++
      const value = Reflect.get(bytes, key)
      return typeof value === 'function' ? value.bind(bytes) : value
    },
  })
  const parsed = vi.spyOn(Uint8Array, 'from').mockReturnValueOnce(address)
  const caller = [{ scheme: 'ip', id: '10.0.3.231' }]
  const answers = [list.permits(1, caller), list.permits(2, caller)]
  parsed.mockRestore()
  expect(answers).toEqual([true, false])
  expect(looks).toBeGreaterThan(0)
  expect(looks).toBeLessThan(20)
})
