import { expect, it } from 'vitest'
import { VirtualTime } from '../../../sim/simulator/index.ts'
import { CREATE_FLAGS, OPEN_ACL, operations as op } from '../../../src/protocols/zookeeper/index.ts'
import { Reaper } from '../../../src/server/coordination/core/serving/reaper.ts'
import { MemoryCoordinator } from './memory-coordinator.ts'

it('keeps a node that was written to after its end was proposed, for its whole time to live', () => {
  const server = new MemoryCoordinator()
  const client = server.connect('client')
  const node = { path: '/a', data: new Uint8Array(0) }
  const survivesAt = (leaseMs: number): boolean => {
    server.leaseMs = leaseMs
    server.batch.reap(node.path)
    server.flush()
    return server.machine.tree.get(node.path) !== undefined
  }
  server.request(client, 1, op.createTtl, { ...node, acl: OPEN_ACL, flags: CREATE_FLAGS.TTL, ttlMs: 100 })
  server.leaseMs = 500
  server.request(client, 2, op.setData, { ...node, version: -1 })
  expect([500, 600, 601].map(survivesAt)).toEqual([true, true, false])
})

it('finds a node in the first scan after its expiry, though nothing was written since', () => {
  const [server, time] = [new MemoryCoordinator(), new VirtualTime()]
  const found: string[] = []
  new Reaper(time, 60_000, server.machine, (path) => found.push(path)).start()
  const client = server.connect('client')
  const node = { data: new Uint8Array(0), acl: OPEN_ACL, flags: CREATE_FLAGS.TTL }
  server.leaseMs = 1_000
  server.request(client, 1, op.createTtl, { ...node, path: '/over', ttlMs: 58_000 })
  server.request(client, 2, op.createTtl, { ...node, path: '/alive', ttlMs: 60_000 })
  time.runNext()
  expect(found).toEqual(['/over'])
})
