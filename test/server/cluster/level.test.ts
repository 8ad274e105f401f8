import { expect, test } from 'vitest'
import { seededRandom, VirtualDisk, VirtualProcess, VirtualTime } from '../../../sim/simulator/index.ts'
import type { Entry, NodeId } from '../../../src/protocols/consensus/index.ts'
import { type GroupPeers, Replica } from '../../../src/server/cluster/index.ts'
import { LocalLog } from '../../../src/server/storage/internal.ts'
import { SnapshotStore } from '../../../src/server/storage/snapshot-store.ts'
import { WriteAheadLog } from '../../../src/server/storage/write-ahead-log.ts'
import { CountingMachine, type CountingOutput } from './counting-machine.ts'

/** Follows rules up to level 3, and those of the level in force. */
class LevelledMachine extends CountingMachine {
  override readonly level = 3
  levelInForce = 1

  raiseTo(level: number): Uint8Array {
    return new TextEncoder().encode(`level ${level}`)
  }

  override apply(entry: Entry, out: CountingOutput): void {
    super.apply(entry, out)
    this.levelInForce = Number(/^level (\d+)$/.exec(this.texts.at(-1)!)?.[1] ?? this.levelInForce)
  }
}

test('new rules come into force by one entry, once every member can follow them, and no further', async () => {
  const time = new VirtualTime()
  const disk = new VirtualDisk(time, seededRandom('disk'), { capacityBytes: 2 ** 28 })
  const { world } = new VirtualProcess(time, disk, seededRandom('process'))
  const settle = (): Promise<void> => new Promise((resolve) => setImmediate(resolve))
  const machine = new LevelledMachine()
  let common: number | undefined
  const peers: Partial<GroupPeers> = {
    applying: () => undefined,
    self: 'one' as NodeId,
    members: () => undefined,
    written: () => undefined,
    applied: () => undefined,
    divergence: () => undefined,
    commonLevel: () => common,
    close: async () => undefined,
  }
  const opening = (async () =>
    Replica.open<CountingOutput>({
      world,
      wal: await WriteAheadLog.open(world, 'log'),
      stream: 'group',
      snapshots: await SnapshotStore.open(world, 'snapshots'),
      createLog: (recovered) => new LocalLog('one' as NodeId, recovered),
      machine,
      output: { applied: () => undefined },
      peers: { join: () => peers as GroupPeers },
    }))()
  const pass = async (ms: number): Promise<void> => {
    const untilMs = time.nowMs + ms
    time.after(ms, () => undefined)
    await time.run(settle, 10_000, () => time.nowMs >= untilMs)
  }
  await pass(500)
  await opening
  expect(machine.texts, 'one member has not reported its level').toEqual([])
  common = 2
  await pass(500)
  expect([machine.texts, machine.levelInForce]).toEqual([['level 2'], 2])
})
