import { expect, test } from 'vitest'
import { VirtualTime } from '../../../sim/simulator/index.ts'
import type { NodeId } from '../../../src/protocols/consensus/index.ts'
import type { GroupFrame } from '../../../src/server/cluster/peers/group/group-frames.ts'
import { SnapshotReceiver } from '../../../src/server/cluster/peers/group/snapshot-receiver.ts'
import { SnapshotSender } from '../../../src/server/cluster/peers/group/snapshot-sender.ts'
import type { SnapshotStore } from '../../../src/server/storage/index.ts'
import { damaged } from '../../../src/server/storage/snapshot-codec.ts'

const BYTES = 10
const PEER = 'b' as NodeId

test('a snapshot is offered again to a server that did not answer, as one that has just begun to start', async () => {
  const time = new VirtualTime()
  const file = { size: async () => BYTES, read: async () => new Uint8Array(BYTES), close: async () => {} }
  const snapshots = { latest: { index: 7, epoch: 1, leaseMs: 0 }, openLatest: async () => file }
  const asked: string[] = []
  let hasEnded = false
  const sender = new SnapshotSender(
    snapshots as unknown as SnapshotStore,
    { after: time.after.bind(time) },
    (_to, frame, answered) => {
      asked.push(frame.type)
      const wanted = (offset: number): GroupFrame => ({ type: 'wanted', offset })
      // The first offer is sent but never answered.
      if (asked.length > 1) time.after(1, () => answered(wanted(frame.type === 'part' ? BYTES : 0)))
      return true
    },
    () => {
      hasEnded = true
    },
  )
  sender.send(PEER, new Uint8Array(0))
  await time.run(
    () => new Promise(setImmediate),
    Number.POSITIVE_INFINITY,
    () => hasEnded,
  )
  expect(asked).toEqual(['snapshot', 'snapshot', 'part'])
  expect(time.nowMs).toBeLessThan(5_000)
})

test.each([
  ['sound', ['checked by the peer', 'arrived', 'ended']],
  ['damaged', ['checked by the peer', 'checked here', 'ended']],
])('a %s snapshot is sent once to a server that takes long to check it', async (state, expected) => {
  const time = new VirtualTime()
  const events: string[] = []
  const latest = { index: 7, epoch: 1, leaseMs: 0 }
  const file = { size: async () => BYTES, read: async () => new Uint8Array(BYTES), close: async () => {} }
  const receive = async () => ({
    bytes: 0,
    async append({ length }: Uint8Array) {
      this.bytes += length
    },
    async complete() {
      await new Promise<void>((resolve) => time.after(5_000, resolve))
      events.push('checked by the peer')
      if (state === 'damaged') throw damaged('arriving-0', 0)
      return latest
    },
    async discard() {},
  })
  const load = async () => events.push('checked here')
  const snapshots = { latest, openLatest: async () => file, receive, load } as unknown as SnapshotStore
  const receiver = new SnapshotReceiver(
    snapshots,
    () => events.push('arrived'),
    (error) => events.push(String(error)),
  )
  const sender = new SnapshotSender(
    snapshots,
    { after: time.after.bind(time) },
    (_to, frame, answered) => {
      if (frame.type === 'snapshot' || frame.type === 'part') receiver.take('a' as NodeId, frame, answered)
      return true
    },
    () => events.push('ended'),
  )
  sender.send(PEER, new Uint8Array(0))
  await time.run(
    () => new Promise(setImmediate),
    Number.POSITIVE_INFINITY,
    () => events.includes('ended') || time.nowMs > 60_000,
  )
  expect(events).toEqual(expected)
})
