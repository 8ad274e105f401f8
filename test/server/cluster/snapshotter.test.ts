import { expect, test } from 'vitest'
import { VirtualTime } from '../../../sim/simulator/index.ts'
import type { Entry } from '../../../src/protocols/consensus/index.ts'
import { resolveReplicaOptions } from '../../../src/server/cluster/replica-options.ts'
import { Snapshotter } from '../../../src/server/cluster/snapshotter.ts'
import type { LogStream, SnapshotInfo, SnapshotStore } from '../../../src/server/storage/index.ts'

/** The first entry that the log has after each of seven snapshots, which are ten entries apart. */
async function firstEntries(hasPeers: boolean, sent: readonly number[] = []): Promise<number[]> {
  const store = { write: async (latest: SnapshotInfo): Promise<unknown> => Object.assign(store, { latest }) }
  const stream = {
    firstIndex: 1,
    write({ truncateUpTo }: { readonly truncateUpTo: number }) {
      stream.firstIndex = truncateUpTo + 1
    },
  }
  const snapshotter = new Snapshotter(
    { level: 1, digest: () => 0, snapshot: () => ({ next: () => undefined, close: () => undefined }) },
    store as unknown as SnapshotStore,
    stream as unknown as LogStream,
    resolveReplicaOptions({ snapshotAfterEntries: 10 }),
    hasPeers,
    {
      timers: new VirtualTime(),
      failed: (error) => expect.unreachable(String(error)),
      freed: () => undefined,
    },
  )
  const found: number[] = []
  for (let index = 1; index <= 70; index++) {
    snapshotter.applied({ index, data: new Uint8Array(0) } as unknown as Entry)
    await snapshotter.idle()
    if (sent.includes(index)) snapshotter.sent()
    if (index % 10 === 0) found.push(stream.firstIndex)
  }
  return found
}

test('a node that is alone keeps no entry that is in a snapshot', async () => {
  expect(await firstEntries(false)).toEqual([11, 21, 31, 41, 51, 61, 71])
})

test('peers may be one snapshot behind', async () => {
  expect(await firstEntries(true)).toEqual([1, 11, 21, 31, 41, 51, 61])
})

test('the log is kept for a peer that installs a snapshot, for three more snapshots and no longer', async () => {
  expect(await firstEntries(true, [20])).toEqual([1, 11, 21, 21, 21, 51, 61])
})

test('a later snapshot for another peer does not shorten that period', async () => {
  expect(await firstEntries(true, [20, 30])).toEqual([1, 11, 21, 21, 21, 31, 61])
})
