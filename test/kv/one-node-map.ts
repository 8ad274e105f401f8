import { onTestFinished } from 'vitest'
import { seededRandom, VirtualDisk, VirtualTime } from '../../sim/simulator/index.ts'
import { nodeClock, nodeTimers } from '../../src/platform/host/index.ts'
import type { NodeId } from '../../src/protocols/consensus/index.ts'
import { ReplicatedMap } from '../../src/server/data-sets/index.ts'
import { LocalLog } from '../../src/server/storage/internal.ts'
import { WriteAheadLog } from '../../src/server/storage/write-ahead-log.ts'

/** A map on one node, whose disk is in memory. */
export async function openMap(maxBytes?: number): Promise<ReplicatedMap> {
  const time = new VirtualTime()
  const disk = new VirtualDisk(time, seededRandom('disk'), { latencyMs: [0, 0] })
  const beat = setInterval(() => {
    while (time.runNext());
  }, 1)
  const random = seededRandom('map')
  const world = { clock: nodeClock, timers: nodeTimers, random, files: disk.mount().files }
  const map = await ReplicatedMap.open({
    world,
    wal: await WriteAheadLog.open(world, 'log'),
    createLog: (recovered) => new LocalLog('one' as NodeId, recovered),
    ...(maxBytes !== undefined && { maxBytes }),
  })
  onTestFinished(async () => {
    await map.close()
    clearInterval(beat)
  })
  return map
}
