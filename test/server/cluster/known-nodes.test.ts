import { expect, test } from 'vitest'
import { VirtualTime } from '../../../sim/simulator/index.ts'
import type { Connection } from '../../../src/platform/host/index.ts'
import type { NodeId } from '../../../src/protocols/consensus/index.ts'
import { KnownNodes } from '../../../src/server/cluster/peers/connection/known-nodes.ts'
import type { PeerFrameOf } from '../../../src/server/cluster/peers/connection/peer-frames.ts'

const CLOSED = {
  closed: true,
  remoteAddress: 'a:1',
  statistics: { lastReceivedMs: 0 },
} as unknown as Connection

function hello(bootId: string, written: number, kind = 0): PeerFrameOf<'hello'> {
  const who = { clusterId: 'c', nodeId: 'a', incarnation: '1', address: 'a:1' }
  const versions = { versionMin: 2, versionMax: 2 }
  return { type: 'hello', ...versions, ...who, kind, bootId, written, nonce: new Uint8Array(0) }
}

test('a running node is not suspected of data loss when its ping overtakes its hello', () => {
  const self = { clusterId: 'c', nodeId: 'self' as NodeId, incarnation: '1' }
  const known = new KnownNodes(self, 'own life', new VirtualTime().clock, 1_000)
  known.admit(hello('first', 67), CLOSED)
  known.recordWritten('a', 68)
  expect(() => known.admit(hello('first', 67, 1), CLOSED)).not.toThrow()
  // The higher count is retained.
  expect(() => known.admit(hello('second', 67), CLOSED)).toThrow(
    expect.objectContaining({ code: 'CLUSTER_DATA_OLDER' }),
  )
})
