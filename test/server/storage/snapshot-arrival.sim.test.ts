import { expect, test } from 'vitest'
import {
  below,
  seededRandom,
  VirtualDisk,
  VirtualProcess,
  VirtualTime,
} from '../../../sim/simulator/index.ts'
import type { SnapshotCursor } from '../../../src/protocols/consensus/index.ts'
import { SnapshotStore } from '../../../src/server/storage/snapshot-store.ts'
import { WriteAheadLog } from '../../../src/server/storage/write-ahead-log.ts'
import { firstSeed } from '../../effort.ts'
import { seedCount, settle } from './simulation.ts'

const LOG_OPTIONS = {
  segmentBytes: 16 * 1024,
  maxBatchBytes: 4096,
  maxLogBytes: 8 * 16 * 1024,
  minFreeBytes: 0,
}
const infoOf = (index: number) => ({ index, epoch: 2, leaseMs: 3, level: 1, digest: index })

function cursorOf(chunks: number): SnapshotCursor {
  let next = 0
  return {
    next: () => (next < chunks ? new Uint8Array(500).fill(++next) : undefined),
    close: () => undefined,
  }
}

class Disk {
  readonly time = new VirtualTime()
  readonly disk: VirtualDisk

  constructor(seed: number | string) {
    this.disk = new VirtualDisk(this.time, seededRandom(seed))
  }

  async open() {
    const { world } = new VirtualProcess(this.time, this.disk, seededRandom('process'))
    const wal = await WriteAheadLog.open(world, 'log', LOG_OPTIONS)
    return { snapshots: await SnapshotStore.open(world, 'snapshots'), stream: wal.stream('group') }
  }

  async until<Result>(work: Promise<Result>, maxEvents = 10_000): Promise<Result | undefined> {
    let result: Result | undefined
    let isDone = false
    work.then(
      (value) => {
        result = value
        isDone = true
      },
      (error: unknown) => {
        throw error
      },
    )
    await this.time.run(settle, maxEvents, () => isDone)
    return result
  }
}

test("a peer's snapshot replaces the log atomically, whenever the power is cut", async () => {
  const source = new Disk('source')
  const sent = (await source.until(source.open()))!
  await source.until(sent.snapshots.write(infoOf(50), cursorOf(8), async () => undefined))
  const file = source.disk.contents('snapshots/0000000000000050.snapshot')!
  const seen = { old: 0, new: 0 }
  const seeds = seedCount(150)
  for (let seed = firstSeed; seed < firstSeed + seeds; seed++) {
    const disk = new Disk(seed)
    const before = (await disk.until(disk.open()))!
    await disk.until(before.stream.append(Array.from({ length: 70 }, () => Uint8Array.of(1))))
    await disk.until(before.snapshots.write(infoOf(20), cursorOf(2), async () => undefined))
    await disk.until(before.stream.truncatePrefix(20))
    const install = async (): Promise<true> => {
      const arrival = await before.snapshots.receive()
      for (let at = 0; at < file.length; at += 1000) await arrival.append(file.slice(at, at + 1000))
      expect(await arrival.complete()).toEqual(infoOf(50))
      await before.snapshots.retain(arrival)
      await new Promise<void>((resolve) =>
        before.stream.write({ truncateAfter: before.stream.firstIndex - 1, truncateUpTo: 50 }, () =>
          resolve(),
        ),
      )
      await before.snapshots.adopt()
      return true
    }
    const events = below(seededRandom(`cut ${seed}`), 90)
    const isDone = await disk.until(install(), events)
    disk.disk.powerCut()
    const after = (await disk.until(disk.open()))!
    await disk.until(after.snapshots.settle(after.stream.firstIndex - 1))
    const found = [after.snapshots.latest?.index, after.stream.firstIndex, after.stream.lastIndex]
    const isNew = after.snapshots.latest?.index === 50
    expect(found, `FENBU_SEED=${seed}`).toEqual(isNew ? [50, 51, 50] : [20, 21, 70])
    if (isDone) expect(isNew, `FENBU_SEED=${seed}`).toBe(true)
    seen[isNew ? 'new' : 'old']++
    expect(disk.disk.list('snapshots').filter((name) => name.startsWith('arriv'))).toEqual([])
  }
  expect(Math.min(seen.old, seen.new)).toBeGreaterThan(seeds / 20)
})

test.each([0, 10, 100])('%i bytes from a peer that are no snapshot are refused, and go', async (length) => {
  const disk = new Disk('nothing')
  const { snapshots } = (await disk.until(disk.open()))!
  const arrival = (await disk.until(snapshots.receive()))!
  await disk.until(arrival.append(new Uint8Array(length)))
  const refusal = await disk.until(arrival.complete().catch((error: unknown) => error))
  expect(refusal).toMatchObject({ code: expect.stringMatching(/^STORAGE_(CORRUPT|FOREIGN)$/) })
  await disk.until(arrival.discard().then(() => true))
  expect(disk.disk.contents(arrival.path)).toBeUndefined()
})
