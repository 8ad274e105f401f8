import fc from 'fast-check'
import { expect, test } from 'vitest'
import { seededRandom, VirtualDisk, VirtualProcess, VirtualTime } from '../../../sim/simulator/index.ts'
import { isFenbuError } from '../../../src/platform/base/index.ts'
import { encodeSegmentHeader, SECTOR_BYTES } from '../../../src/server/storage/segment-codec.ts'
import { encodeSnapshotHeader } from '../../../src/server/storage/snapshot-codec.ts'
import { SnapshotStore } from '../../../src/server/storage/snapshot-store.ts'
import { WriteAheadLog } from '../../../src/server/storage/write-ahead-log.ts'
import { SMALL_LOG, settle } from './simulation.ts'

test('files with anything behind their headers open or are refused with a typed error, and never hang', async () => {
  // The headers are valid. codec.fuzz.test.ts covers invalid headers, and the simulations cover damage to valid contents.
  const header = { logId: new Uint8Array(16), segment: 1, bytes: 16_384, durableUpTo: 0, firstSegment: 1 }
  const segments = fc.uint8Array({ maxLength: 16_384 - SECTOR_BYTES }).map((rest) => {
    const file = new Uint8Array(16_384)
    file.set(encodeSegmentHeader(header))
    file.set(rest, SECTOR_BYTES)
    return file
  })
  const info = encodeSnapshotHeader({ index: 1, epoch: 1, leaseMs: 0, level: 1, digest: 0 })
  const snapshots = fc.uint8Array({ maxLength: 2000 }).map((rest) => Uint8Array.of(...info, ...rest))
  await fc.assert(
    fc.asyncProperty(segments, snapshots, async (segment, snapshot) => {
      const time = new VirtualTime()
      const disk = new VirtualDisk(time, seededRandom(1))
      const { world } = new VirtualProcess(time, disk, seededRandom(2))
      disk.place('log/000000000001.wal', segment)
      disk.place('snapshots/0000000000000001.snapshot', snapshot)
      const loader = { add: () => undefined, finish: () => undefined }
      const opening = Promise.allSettled([
        WriteAheadLog.open(world, 'log', SMALL_LOG),
        SnapshotStore.open(world, 'snapshots').then((store) => store.load(loader)),
      ])
      let isDone = false
      void opening.then(() => {
        isDone = true
      })
      await time.run(settle, 2000, () => isDone)
      expect(isDone).toBe(true)
      for (const result of await opening)
        if (result.status === 'rejected') expect(isFenbuError(result.reason)).toBe(true)
    }),
    { numRuns: 150 },
  )
})
