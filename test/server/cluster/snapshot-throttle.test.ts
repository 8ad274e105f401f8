import { setImmediate as settle } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { VirtualTime } from '../../../sim/simulator/index.ts'
import type { Entry } from '../../../src/protocols/consensus/index.ts'
import { resolveReplicaOptions } from '../../../src/server/cluster/replica-options.ts'
import { Snapshotter } from '../../../src/server/cluster/snapshotter.ts'
import type { LogStream, SnapshotStore } from '../../../src/server/storage/index.ts'

const MIB = 2 ** 20
const STATE_MIB = 100

class LargeSnapshot {
  readonly time = new VirtualTime()
  readonly snapshotter: Snapshotter
  isLogFull = false
  /** What the last slice was allowed. */
  bytesMax = 0
  #slices = 0

  constructor(besideDurable?: () => Promise<void>) {
    const write: SnapshotStore['write'] = async (_info, _cursor, _mayPublish, rest) => {
      while (++this.#slices < STATE_MIB) this.bytesMax = await rest!(MIB)
    }
    this.snapshotter = new Snapshotter(
      { level: 1, digest: () => 0, snapshot: () => ({ next: () => undefined, close: () => undefined }) },
      { write } as SnapshotStore,
      {
        firstIndex: 1,
        refusal: () => (this.isLogFull ? new Error('full') : undefined),
      } as unknown as LogStream,
      resolveReplicaOptions(),
      true,
      {
        timers: this.time,
        failed: (error) => expect.unreachable(String(error)),
        freed: () => undefined,
        besideDurable,
      },
    )
    this.apply(64 * MIB)
  }

  apply(length: number): void {
    this.snapshotter.applied({ index: 1, data: { length } } as Entry)
  }

  async writtenMib(): Promise<number> {
    await settle()
    return this.#slices
  }
}

test('a quiet server writes 8 MiB of a snapshot at once, and then ten slices a second', async () => {
  const snapshot = new LargeSnapshot()
  expect(await snapshot.writtenMib()).toBe(8)
  await snapshot.time.run(settle, 1_000)
  expect([await snapshot.writtenMib(), snapshot.time.nowMs]).toEqual([STATE_MIB, 9_200])
})

test('a busy server writes eight times the growth of its log, and at most 8 MiB in one burst', async () => {
  const snapshot = new LargeSnapshot()
  await settle()
  snapshot.apply(MIB / 2)
  expect(await snapshot.writtenMib()).toBe(8 + 4)
  snapshot.apply(10 * MIB)
  expect(await snapshot.writtenMib()).toBe(8 + 4 + 8)
})

test('between requests, a slice is limited by the growth of the log, and unlimited once requests have stopped', async () => {
  const snapshot = new LargeSnapshot()
  const allowedAfter = async (happen: () => unknown): Promise<number> => {
    await settle()
    await happen()
    await settle()
    return snapshot.bytesMax
  }
  expect(await allowedAfter(() => snapshot.apply(100))).toBe(16 * 1024)
  expect(await allowedAfter(() => snapshot.apply(MIB / 8 + 10_000))).toBe(80_800)
  expect(await allowedAfter(() => snapshot.time.run(settle, 1))).toBe(Number.POSITIVE_INFINITY)
})

test.each<[string, (snapshot: LargeSnapshot) => unknown]>([
  ['the next one is due', (snapshot) => snapshot.apply(64 * MIB)],
  ['a caller waits for it', ({ snapshotter }) => snapshotter.idle()],
  ['the replica has failed', ({ snapshotter }) => snapshotter.stop(new Error('failed'))],
  ['the log has no room', (snapshot) => Object.assign(snapshot, { isLogFull: true }).snapshotter.retry()],
])('a snapshot is no longer throttled once %s', async (_, happen) => {
  const snapshot = new LargeSnapshot()
  snapshot.snapshotter.retry()
  expect(await snapshot.writtenMib()).toBe(8)
  happen(snapshot)
  expect(await snapshot.writtenMib()).toBe(STATE_MIB)
})

test('the snapshot of a state machine with files of its own is never throttled', async () => {
  expect(await new LargeSnapshot(async () => undefined).writtenMib()).toBe(STATE_MIB)
})
