import { expect, it, onTestFinished, vi } from 'vitest'
import { ByteWriter } from '../../../src/platform/bytes/index.ts'
import {
  ERROR_CODE,
  OPEN_ACL,
  operations as op,
  type ReadContext,
} from '../../../src/protocols/zookeeper/index.ts'
import { NodeTable } from '../../../src/protocols/zookeeper/tree/node-table.ts'
import type { Tree } from '../../../src/protocols/zookeeper/tree/tree.ts'
import { CoordinationMachine } from '../../../src/server/coordination/core/index.ts'

const MIB = 2 ** 20

it('children whose names no client would take are not listed, nor watched', () => {
  const { tree } = new CoordinationMachine()
  for (let i = 0; i < 68; i++) create(tree, `/${i}`.padEnd(333_333, '键'))
  const context = { identities: [], watch: () => expect.unreachable() } as unknown as ReadContext
  for (const { read } of [op.getChildren, op.getChildren2])
    for (const watch of [false, true])
      expect(read({ path: '/', watch }, tree, context, new ByteWriter())).toBe(ERROR_CODE.BAD_ARGUMENTS)
})

it('ephemeral nodes with very long paths are listed only in parts', () => {
  const { tree } = new CoordinationMachine()
  const ephemerals = new Set(Array.from({ length: 4_200 }, (_, i) => `/${i}`.padEnd(4_096, 'x')))
  const context = { session: { ephemerals } } as unknown as ReadContext
  const errorOf = (prefix: string) => op.getEphemerals.read({ prefix }, tree, context, new ByteWriter())
  expect([errorOf('/'), errorOf('/10')]).toEqual([ERROR_CODE.BAD_ARGUMENTS, ERROR_CODE.OK])
})

it.each([
  ['long', 140, 1_000_000],
  ['empty', 300_000, 0],
])('%s lists are cached for later requests, up to a limit', (_kind, count, nameBytes) => {
  const { tree } = new CoordinationMachine()
  const listingOf = (i: number): Uint8Array => tree.listing(tree.get(`/${i}`)!)
  for (let i = 0; i < count; i++) {
    create(tree, `/${i}`)
    if (nameBytes > 0) create(tree, `/${i}/`.padEnd(nameBytes, 'x'))
  }
  const first = listingOf(0)
  let last = first
  for (let i = 1; i < count; i++) last = listingOf(i)
  expect(listingOf(count - 1) === last, 'the last is kept').toBe(true)
  expect(listingOf(0) === first, 'the first is kept').toBe(false)
  expect(Buffer.compare(listingOf(0), first)).toBe(0)
})

it('an oversized multiRead leaves no memory with its connection, and copies no long list', () => {
  const { tree } = new CoordinationMachine()
  create(tree, '/data', new Uint8Array(1_000_000))
  for (let i = 0; i < 10; i++) create(tree, `/${i}`.padEnd(1_000_000, 'x'))
  const list = { operation: op.getChildren, request: { path: '/', watch: false } }
  const get = { operation: op.getData, request: { path: '/data', watch: false } }
  const context = { identities: [] } as unknown as ReadContext
  tree.listing(tree.get('/')!)
  const copy = vi.spyOn(ByteWriter.prototype, 'bytes')
  onTestFinished(() => copy.mockRestore())
  for (const parts of [[list], new Array(5).fill(get)]) {
    const slab = new ByteWriter()
    expect(op.multiRead.read(parts, tree, context, slab)).toBe(ERROR_CODE.BAD_ARGUMENTS)
    expect.soft(slab.view().buffer.byteLength).toBeLessThan(1_024)
  }
  expect(copy.mock.calls.filter(([bytes]) => bytes.length > 4 * MIB).length).toBe(0)
})

it('a list that is too long for a multiRead is not made for it, and is measured once', () => {
  const { tree } = new CoordinationMachine()
  for (let i = 0; i < 5; i++) create(tree, `/${i}`.padEnd(1_000_000, 'x'))
  const parts = [{ operation: op.getChildren, request: { path: '/', watch: false } }]
  const context = { identities: [] } as unknown as ReadContext
  const read = (): number => op.multiRead.read(parts, tree, context, new ByteWriter())
  const made = vi.spyOn(NodeTable.prototype, 'listing')
  const measured = vi.spyOn(NodeTable.prototype, 'listingBytes')
  onTestFinished(() => void vi.restoreAllMocks())
  expect([read(), read()]).toEqual([ERROR_CODE.BAD_ARGUMENTS, ERROR_CODE.BAD_ARGUMENTS])
  expect([made.mock.calls.length, measured.mock.calls.length]).toEqual([0, 1])
})

function create(tree: Tree, path: string, data: Uint8Array | null = null): void {
  const stamp = { zxid: { epoch: 1, counter: 1 }, wallMs: 0, leaseMs: 0 }
  const parent = tree.get(path.slice(0, path.lastIndexOf('/')))!
  tree.create(path, parent, data, tree.acls.intern(OPEN_ACL), {}, stamp)
}
