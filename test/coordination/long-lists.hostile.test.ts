import { expect, it } from 'vitest'
import { ByteWriter } from '../../src/bytes/index.ts'
import {
  CoordinationMachine,
  ERROR_CODE,
  OPEN_ACL,
  operations as op,
  type ReadContext,
} from '../../src/coordination/core/index.ts'

it('children whose names no client would take are not listed, nor watched', () => {
  const { tree } = new CoordinationMachine()
  const stamp = { zxid: { epoch: 1, counter: 1 }, wallMs: 0, leaseMs: 0 }
  for (let i = 0; i < 68; i++)
    tree.create(`/${i}`.padEnd(333_333, '键'), tree.get('/')!, null, tree.acls.intern(OPEN_ACL), {}, stamp)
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
